package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/redact"
	"redlock-proxy/internal/unixsocket"
)

// redisCLI is the part of redis-cli that container health checks use: it sends one
// command and prints the reply.
type redisCLI struct {
	host, port, db string
	socket         string
	user, password string
	failOnError    bool
	tls, insecure  bool
	ca, cert, key  string
	serverName     string
}

func (c *redisCLI) flags() *pflag.FlagSet {
	set := pflag.NewFlagSet("redis-cli", pflag.ContinueOnError)
	set.SetInterspersed(false)
	set.Usage = func() {}
	set.StringVarP(&c.host, "host", "h", "127.0.0.1", "server host")
	set.StringVarP(&c.port, "port", "p", "6379", "server port")
	set.StringVarP(&c.socket, "socket", "s", "", "Unix socket, instead of the host and port")
	set.FuncP("uri", "u", "server `URL`: redis://[[user:]password@]host[:port][/db], or rediss://… for TLS", c.setURL)
	set.StringVarP(&c.db, "db", "n", "0", "database number")
	set.StringVar(&c.user, "user", "", "user name")
	set.StringVarP(&c.password, "pass", "a", "", "password; or set REDISCLI_AUTH")
	set.BoolVarP(&c.failOnError, "fail", "e", false, "exit 1 on an error reply")
	set.BoolVar(&c.tls, "tls", false, "connect with TLS")
	set.BoolVar(&c.insecure, "insecure", false, "skip certificate verification")
	set.StringVar(&c.ca, "cacert", "", "CA file")
	set.StringVar(&c.cert, "cert", "", "client certificate file")
	set.StringVar(&c.key, "key", "", "client key file")
	set.StringVar(&c.serverName, "sni", "", "name in the server's certificate, if not the host")
	set.Bool("raw", false, "always on")
	set.Bool("no-auth-warning", false, "always on")
	return set
}

var errCLIURL = errors.New("-u takes a URL like redis://user:password@host:port/0; percent-encode special characters in the password")

// setURL applies -u. As in redis-cli, a user part without a colon is a password,
// and a password may contain characters such as "/" unencoded.
func (c *redisCLI) setURL(text string) error {
	scheme, rest, found := strings.Cut(text, "://")
	at := strings.LastIndex(rest, "@")
	u, err := url.Parse(scheme + "://" + rest[at+1:])
	if err != nil || !found || !slices.Contains([]string{"redis", "rediss", "valkey", "valkeys"}, strings.ToLower(scheme)) {
		return errCLIURL
	}
	c.host, c.port, c.db = cmp.Or(u.Hostname(), c.host), cmp.Or(u.Port(), c.port), cmp.Or(strings.Trim(u.Path, "/"), c.db)
	c.tls = c.tls || u.Scheme == "rediss" || u.Scheme == "valkeys"
	if at < 0 {
		return nil
	}
	user, password, named := strings.Cut(rest[:at], ":")
	if named {
		c.user, err = url.PathUnescape(user)
	} else {
		password = user
	}
	if err == nil {
		c.password, err = url.PathUnescape(password)
	}
	if err != nil {
		return errCLIURL
	}
	return nil
}

func runRedisCLI(ctx context.Context, args []string) error {
	var c redisCLI
	set := c.flags()
	usage := "this redis-cli sends a single command: redis-cli [flags] COMMAND [ARG...]\n" + strings.TrimRight(set.FlagUsages(), "\n")
	switch err := set.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		_, err = fmt.Println(usage)
		return err
	case errors.Is(err, errCLIURL):
		return errCLIURL // pflag's error quotes the URL
	case err != nil || set.NArg() == 0:
		return errors.Join(redact.FlagError(err), errors.New(usage))
	}
	if redact.Suspect(c.host) && net.ParseIP(c.host) == nil || redact.Suspect(c.port) || strings.Contains(c.socket, "://") {
		return errors.New("-h takes a host, -p a port and -s a path; give a password with -a or REDISCLI_AUTH")
	}
	addr := dial.Addr{Address: net.JoinHostPort(c.host, c.port)}
	if c.socket != "" {
		addr.Address = unixsocket.Prefix + c.socket
	}
	if c.tls {
		config, err := c.tlsConfig()
		if err != nil {
			return err
		}
		addr.TLS = func() *tls.Config { return config }
	}
	conn, err := dial.Open(ctx, &addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	return c.send(&dial.Conn{Conn: conn}, set.Args())
}

// send runs the command. Like redis-cli, it succeeds on an error reply unless -e is
// given: many health checks ping a password-protected server without logging in.
//
// Only the first replies have a deadline, so that a health check of a hung server ends.
// After them, a command other than PING may take any time, as in redis-cli.
func (c *redisCLI) send(conn *dial.Conn, command []string) error {
	handshake, isPing := c.handshake(), strings.EqualFold(command[0], "PING")
	if len(handshake) == 0 && !isPing {
		handshake = [][]string{{"PING"}}
	}
	var refusal error // explains a connection that the server then closes
	for _, setup := range handshake {
		replies, err := conn.Do(setup)
		switch {
		case err != nil:
			return err
		case !replies[0].IsError():
		case setup[0] == "PING":
			refusal = errors.New(replies[0].Text)
		case setup[0] == "AUTH":
			fmt.Fprintln(os.Stderr, "AUTH failed:", redact.AuthReply(replies[0].Text))
		default:
			return fmt.Errorf("%s failed: %s", setup[0], replies[0])
		}
	}
	if !isPing {
		_ = conn.SetDeadline(time.Time{}) // Do reports a closed connection
	}
	replies, err := conn.Do(command)
	if err != nil {
		return errors.Join(refusal, err)
	}
	if c.failOnError && replies[0].IsError() {
		return errors.New(replies[0].Text)
	}
	printReply(replies[0])
	return nil
}

func (c *redisCLI) handshake() (commands [][]string) {
	switch password := cmp.Or(c.password, os.Getenv("REDISCLI_AUTH"), os.Getenv("VALKEYCLI_AUTH")); {
	case password == "":
	case c.user == "":
		commands = append(commands, []string{"AUTH", password})
	default:
		commands = append(commands, []string{"AUTH", c.user, password})
	}
	if c.db != "0" {
		commands = append(commands, []string{"SELECT", c.db})
	}
	return commands
}

func printReply(r dial.Reply) {
	if r.Kind != '*' {
		fmt.Println(r.Text)
		return
	}
	for _, element := range r.Elements() {
		printReply(element)
	}
}

func (c *redisCLI) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{ServerName: c.serverName, InsecureSkipVerify: c.insecure}
	if c.ca != "" {
		pem, err := os.ReadFile(c.ca)
		if err != nil {
			return nil, err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s contains no PEM certificate", c.ca)
		}
	}
	if c.cert != "" {
		pair, err := tls.LoadX509KeyPair(c.cert, c.key)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if !c.insecure && c.serverName == "" && (c.host == "localhost" || net.ParseIP(c.host).IsLoopback()) {
		skipHostName(config)
	}
	return config, nil
}

// skipHostName verifies only the certificate's chain, as the real redis-cli does. Health
// checks connect to a loopback address, which certificates rarely name.
func skipHostName(config *tls.Config) {
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}
