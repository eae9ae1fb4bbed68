package conf

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"redlock-proxy/internal/redact"
)

// Master is one server of the quorum.
type Master struct {
	Address  string             // host:port; a data backend or proxy may also have unix:// and a path
	Username string             // empty: the default user
	Password string             // empty: no AUTH
	TLS      func() *tls.Config // for the next connection; nil: plain TCP

	// CurrentPassword, if set, overrides Password with the latest content of a
	// password file.
	CurrentPassword func() string
}

// defaultPort is that of Redis, for a master that names none.
const defaultPort = "6379"

// addMasters reads one --masters flag. A single address adds to the earlier
// flags; a list replaces them, so that a wrapper script's list can be overridden.
func (p *parser) addMasters(s string) error {
	switch items := readList(s, addressEnd); {
	case len(items) == 0:
		return errors.New("lists no master; write host:port,host:port,host:port")
	case len(items) > 1:
		if len(p.masterItems) > 0 {
			p.warn("--masters is repeated: the later list of %d replaces the earlier value; to combine them, write one list", len(items))
		}
		p.masterItems = items
	case !slices.Contains(p.masterItems, items[0]):
		p.masterItems = append(p.masterItems, items[0])
	}
	return nil
}

// checkLostMasters refuses embedded masters if a setting shows that real ones were meant, unless
// --embedded-masters asks for them. The proxy would grant the locks that the other proxies' clients hold.
func (p *parser) checkLostMasters() {
	const remedy = "list them in --masters or REDLOCK_MASTERS, or set REDLOCK_EMBEDDED_MASTERS=5 to keep locks in this process's memory only"
	evidence := []string{"masters-username", "masters-password", "masters-password-file"}
	if !p.serves() || p.option("embedded-masters").given {
		p.unused("without --masters", evidence...)
		return
	}
	if p.emptyMasters != "" {
		p.fault(p.emptyMasters, errors.New("lists no masters; "+remedy))
		return
	}
	if p.Data == nil || p.Data.TLS == nil { // a data backend uses these files too
		evidence = append(evidence, "masters-tls-ca-cert-file", "masters-tls-cert-file")
	}
	for _, name := range evidence {
		if o := p.option(name); o.given && o.text != "" {
			p.fault(o.source, errors.New("is set, but there are no masters; "+remedy))
			return
		}
	}
}

// checkCredentials warns about redis://secret@host, where some clients read the
// user part as a password.
func (p *parser) checkCredentials(name string, m *Master) {
	if m.Username != "" && m.Password == "" {
		p.warn("%s: %s has a user name but no password, so the proxy does not authenticate; if the text before @ is the password, write redis://:PASSWORD@host", p.source(name), m.Address)
	}
}

// parseMasters parses the list of --masters. What an item's URL does not say
// is taken from base, whose TLS is used for rediss:// only.
func parseMasters(items []string, base Master) ([]Master, error) {
	var found []Master
	var faults []error
	seen := make(map[string]int) // address → number of the item
	for i, item := range items {
		item, label := strings.TrimSpace(item), fmt.Sprintf("item %d", i+1)
		if item != "" && !slices.ContainsFunc(items, redact.Suspect) { // else a piece of it may be one of a password
			label += " (" + item + ")"
		}
		m, err := parseMaster(item, base)
		if isSocket(m.Address) {
			err = errors.New("a master needs host:port, because every proxy must reach it at the same address")
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", label, err))
			continue
		}
		if first, twice := seen[m.Address]; twice {
			faults = append(faults, fmt.Errorf("items %d and %d are both %s; a quorum needs independent servers", first, i+1, m.Address))
			continue
		}
		seen[m.Address] = i + 1
		found = append(found, m)
	}
	return found, errors.Join(faults...)
}

func parseMaster(item string, base Master) (Master, error) {
	if item == "" {
		return Master{}, errors.New("is empty; write host:port,host:port,host:port")
	}
	if strings.Contains(item, "://") {
		u, err := splitURL(item)
		if err != nil {
			return Master{}, err
		}
		return fromURL(u, base)
	}
	if strings.Contains(item, "@") {
		return Master{}, errors.New("a user or password needs the URL form, redis://user:password@host:port")
	}
	address, err := masterAddress(item)
	if err != nil {
		return Master{}, err
	}
	base.Address, base.TLS = address, nil
	return base, nil
}

var errInvalidURL = errors.New("is not a URL like redis://user:password@host:port; percent-encode special characters in the user name and password")

// splitURL returns no error that quotes the URL, as those of net/url do: there
// may be a password in it. An @ after the host means that an unescaped character
// cut the password short.
func splitURL(item string) (*url.URL, error) {
	u, err := url.Parse(item)
	if err != nil || u.Hostname() == "" && u.Scheme != "unix" || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
		return nil, errInvalidURL
	}
	return u, nil
}

// fromURL overrides m with the parts that u specifies.
func fromURL(u *url.URL, m Master) (_ Master, err error) {
	switch strings.ToLower(u.Scheme) {
	case "redis", "valkey", "unix":
		m.TLS = nil
	case "rediss", "valkeys":
		name, err := serverName(u)
		if err != nil {
			return Master{}, err
		}
		m.TLS = named(m.TLS, name)
	default:
		return Master{}, fmt.Errorf("%s:// is not supported; use redis:// or valkey://, or rediss:// or valkeys:// for TLS", u.Scheme)
	}
	if u.RawQuery != "" && m.TLS == nil || u.Fragment != "" {
		return Master{}, errors.New("a URL with ? or # is not supported; other settings are flags")
	}
	if m.Address, err = addressOf(u); err != nil {
		return Master{}, err
	}
	if name := u.User.Username(); name != "" {
		m.Username = name
	}
	if password, ok := u.User.Password(); ok {
		m.Password, m.CurrentPassword = password, nil
	}
	return m, nil
}

// serverName is the name that the master's certificate has to be for: the host,
// unless the URL ends with ?server-name=….
func serverName(u *url.URL) (string, error) {
	if u.RawQuery == "" {
		return u.Hostname(), nil
	}
	name, only := strings.CutPrefix(u.RawQuery, "server-name=")
	if !only || name == "" || strings.ContainsAny(name, "&=%+;") {
		return "", errors.New("the only supported URL parameter is server-name=name; other settings are flags")
	}
	return name, nil
}

// named is config for the server of that name.
func named(config func() *tls.Config, name string) func() *tls.Config {
	return func() *tls.Config {
		c := config().Clone()
		c.ServerName = name
		return c
	}
}

// masterAddress takes host, host:port, [v6] and [v6]:port.
func masterAddress(s string) (string, error) {
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		host, port = strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"), defaultPort
		if strings.Contains(host, ":") && !strings.HasPrefix(s, "[") {
			return "", errors.New("is not host:port; an IPv6 address goes in brackets, like [::1]:6379")
		}
	}
	if host == "" {
		return "", errors.New("is not host:port, like redis-1:6379")
	}
	if !validHost(host) {
		return "", errors.New("the host is not a valid host name or IP address; write host:port, like redis-1:6379")
	}
	port = cmp.Or(port, defaultPort)
	if checkPort(port) != nil || port == "0" {
		return "", errors.New("its port is not a number from 1 to 65535")
	}
	return net.JoinHostPort(strings.ToLower(host), port), nil
}
