//go:build linux || darwin

package lockrun

import (
	"crypto/tls"
	"errors"
	"testing"

	"redlock-proxy/internal/dial"
)

func TestRedirection(t *testing.T) {
	secure := func() *tls.Config { return new(tls.Config) }
	c := client{proxies: []dial.Addr{{Address: "service:1", Password: "seed", TLS: secure}, {Address: "listed:2", Password: "own", TLS: secure}}}
	for reply, want := range map[replyError][3]string{ // address, password, server name
		"MOVED 1 other:2":    {"other:2", "seed", ""},
		"MOVED 1 listed:2":   {"listed:2", "own", ""},
		"MOVED 1 10.0.0.1:2": {"10.0.0.1:2", "seed", "service"},
		"MOVED 1 fd00::1:2":  {"[fd00::1]:2", "seed", "service"},
		"MOVED 1 nowhere":    {},
		"MOVED":              {},
		"ERR 1 other:2":      {},
	} {
		var got [3]string
		if to := c.redirection(reply); to != nil {
			got = [3]string{to.Address, to.Password, to.TLS().ServerName}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", reply, got, want)
		}
	}
}

func TestEachCauseIsNewsOnce(t *testing.T) {
	var l lock
	for _, c := range []struct {
		proxy, text string
		want        bool
	}{
		{"a:1", "read tcp 10.0.0.1:40001->10.0.0.2:1: connection reset", true},
		{"a:1", "read tcp 10.0.0.1:40002->10.0.0.2:1: connection reset", false},
		{"a:1", "no reply within 3s", true},
		{"a:2", "no reply within 3s", true},
		{"a:1", "no reply within 125ms", false},
		{"a:1", "NOQUORUM one master is down", true},
		{"a:1", "NOQUORUM another master is slow", false},
		{"a:2", "UNAVAILABLE NOQUORUM one master is down", true},
		{"a:2", "UNAVAILABLE NOQUORUM another master is slow", false},
	} {
		if got := l.isNews(&proxyError{address: c.proxy, cause: errors.New(c.text)}); got != c.want {
			t.Errorf("%s, %s: got %v, want %v", c.proxy, c.text, got, c.want)
		}
	}
}
