package conf

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
	"unicode"
)

// Sentinel configures the port for Redis Sentinel clients.
type Sentinel struct {
	Listen string // empty: off
	Name   string // the master name that clients ask for
	TLS    bool

	// The addresses given out for the client port and the Sentinel port; empty: detected.
	Announce, AnnounceSentinel string

	User, Password string
	PasswordFile   *PasswordFile // nil: none

	passwordPath string
}

// sentinelDrainTime lets clients that poll once a second move before connections close.
const sentinelDrainTime = 5 * time.Second

func sentinelOptions(p *parser) []*option {
	const g = "Sentinel"
	s := &p.Sentinel
	return []*option{
		{group: g, name: "sentinel-listen", arg: "host:port", set: p.orPort(parsed(&s.Listen, addressOrOff)),
			usage: "address for Redis Sentinel clients, like :26379; if unset, off. Changes the default of --drain-time to 5s"},
		{group: g, name: "sentinel-name", arg: "name", def: "mymaster", set: parsed(&s.Name, masterName),
			usage: "master name that Sentinel clients ask for; must be the same on all proxies"},
		{group: g, name: "announce", arg: "host:port", set: parsed(&s.Announce, announced),
			usage: "address of this proxy's client port, as given to Sentinel clients; if unset, detected"},
		{group: g, name: "sentinel-announce", arg: "host:port", set: parsed(&s.AnnounceSentinel, announced),
			usage: "address of this proxy's Sentinel port, as given to clients and other proxies; if unset, detected"},
		{group: g, name: "sentinel-user", arg: "name", def: "default", verbatim: true, set: p.userName("sentinel-user", &s.User),
			usage: "user name for the Sentinel password"},
		{group: g, name: "sentinel-password", secret: true, arg: "password", set: text(&s.Password),
			usage: "password for the Sentinel port"},
		{group: g, name: "sentinel-password-file", arg: "path", set: text(&s.passwordPath),
			usage: "file with the Sentinel password; reloaded on change and on SIGHUP"},
		{group: g, name: "sentinel-tls", arg: "true|false", set: parsed(&s.TLS, yesNo),
			usage: "use TLS on the Sentinel port and direct clients to --tls-port; if unset, true with --listen off"},
	}
}

// masterName rejects what would split a Sentinel event into other words.
func masterName(s string) (string, error) {
	if len(s) > 256 || strings.ContainsFunc(s, func(r rune) bool { return r == ' ' || r == ',' || !unicode.IsPrint(r) }) {
		return "", fmt.Errorf("%q is not one name of at most 256 bytes, without spaces or commas", s)
	}
	return s, nil
}

// announced takes an address that a client can connect to.
func announced(s string) (string, error) {
	given, err := address(s)
	host, port, _ := net.SplitHostPort(given)
	if err != nil {
		return given, err
	}
	if !validHost(host) || net.ParseIP(host).IsUnspecified() || port == "0" {
		return "", fmt.Errorf("clients cannot connect to %q; give this proxy's host and port, like 10.0.0.5:6380", s)
	}
	return given, nil
}

func (p *parser) finishSentinel() {
	s := &p.Sentinel
	if s.Listen == "" {
		p.unused("without --sentinel-listen", "sentinel-name", "announce", "sentinel-announce", "sentinel-user", "sentinel-password", "sentinel-password-file", "sentinel-tls")
		*s = Sentinel{}
		return
	}
	s.PasswordFile = p.password("sentinel-password", &s.Password, s.passwordPath)
	p.impliedTLS("sentinel-tls", &s.TLS)
	if s.User != "default" && s.Password == "" && s.passwordPath == "" {
		p.fault(p.source("sentinel-user"), errors.New("needs a password: --sentinel-password-file or --sentinel-password"))
	}
	clients := cmp.Or(p.Listen, p.TLSListen)
	if s.TLS {
		if clients = p.TLSListen; clients == "" {
			p.fault(p.source("sentinel-tls"), errors.New("needs --tls-port"))
		}
	} else if clients == "" {
		p.fault(p.source("sentinel-listen"), errors.New("needs --listen or --tls-port; Sentinel clients cannot be directed to a Unix socket"))
	}
	if given := cmp.Or(s.Announce, clients); loopback(given) && !loopback(s.Listen) {
		p.warn("Sentinel clients are directed to %s, which other hosts cannot reach; check --listen and --announce", given)
	}
}
