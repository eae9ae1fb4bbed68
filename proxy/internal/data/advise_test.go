package data

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/lockuse"
)

func TestAdviseKeepsHowToConnect(t *testing.T) {
	secure := func(c *tls.Config) dial.Addr { return dial.Addr{Address: "h:1", TLS: func() *tls.Config { return c }} }
	for want, addr := range map[string]dial.Addr{
		"h:1":                         {Address: "h:1"},
		"'[::1]:1'":                   {Address: "[::1]:1"},
		"'redis://:PASSWORD@h:1'":     {Address: "h:1", Password: "hush"},
		"'redis://USER:PASSWORD@h:1'": {Address: "h:1", Username: "hush", Password: "hush"},

		"'rediss://h:1' --data-tls-skip-verify":                        secure(&tls.Config{ServerName: "h", InsecureSkipVerify: true}),
		"'rediss://h:1?server-name=n' --data-tls-ca-cert-file CA_FILE": secure(&tls.Config{ServerName: "n", RootCAs: x509.NewCertPool()}),
	} {
		var out strings.Builder
		r := report{addr: &addr, Advice: lockuse.Advice{Locks: []lockuse.Finding{{Pattern: "lock:*"}}}}
		r.write(&out)
		if got := out.String(); !strings.Contains(got, " --data "+want+" --lock-keys") || strings.Contains(got, "hush") {
			t.Errorf("got %s, want --data %s", got, want)
		}
	}
}
