package data

import (
	"crypto/tls"
	"strings"
	"testing"

	"redlock-proxy/internal/dial"
)

func TestConfigSetIsRefusedOnlyIfItCutsTheProxyOff(t *testing.T) {
	withTLS := func(certificates ...tls.Certificate) dial.Addr {
		return dial.Addr{Address: "10.0.0.1:6380", TLS: func() *tls.Config { return &tls.Config{Certificates: certificates} }}
	}
	for name, test := range map[string]struct {
		addr             dial.Addr
		refused, allowed []string // a parameter and its value, separated by a comma
	}{
		"loopback": {dial.Addr{Address: "localhost:6379"},
			[]string{"requirepass,x", "port,0", "port,6380", "bind,10.0.0.1", "bind,", "bind,::* ::1"},
			[]string{"requirepass,", "port,6379", "tls-port,1", "tls-auth-clients,yes", "protected-mode,yes", "bind,::1 -127.0.0.1", "bind,* -::*", "bind,0.0.0.0"}},
		"remote": {dial.Addr{Address: "[fd00::1]:6379"},
			[]string{"protected-mode,YES", "bind,*", "bind,::1"}, []string{"protected-mode,no", "bind,::", "bind,* -::*", "bind,fd00::1"}},
		"reloaded password": {dial.Addr{Address: "redis:6379", Password: "old", CurrentPassword: func() string { return "new" }},
			[]string{"requirepass,old", "requirepass,", "bind,127.0.0.1"}, []string{"requirepass,new", "protected-mode,yes"}},
		"default user by name":  {dial.Addr{Address: "127.0.0.1:6379", Username: "default", Password: "p"}, []string{"requirepass,x"}, []string{"requirepass,"}},
		"another user":          {dial.Addr{Address: "127.0.0.1:6379", Username: "proxy", Password: "p"}, nil, []string{"requirepass,x", "requirepass,", "protected-mode,yes"}},
		"another user, remote":  {dial.Addr{Address: "redis:6379", Username: "proxy", Password: "p"}, []string{"requirepass,", "protected-mode,yes"}, []string{"requirepass,x"}},
		"Unix socket":           {dial.Addr{Address: "unix:///redis.sock"}, []string{"requirepass,x"}, []string{"port,0", "bind,", "protected-mode,yes"}},
		"TLS":                   {withTLS(), []string{"tls-port,0", "tls-auth-clients,yes"}, []string{"port,0", "tls-port,6380", "tls-auth-clients,optional"}},
		"TLS with a client key": {withTLS(tls.Certificate{}), nil, []string{"tls-auth-clients,yes"}},
	} {
		r := &Redis{cfg: Config{Addr: test.addr}}
		for refused, all := range map[bool][]string{true: test.refused, false: test.allowed} {
			for _, args := range all {
				parameter, value, _ := strings.Cut(args, ",")
				if got := r.configuredReach().endsWith(parameter, value); got != refused {
					t.Errorf("%s: CONFIG SET %s: got refused = %v, want %v", name, args, got, refused)
				}
			}
		}
	}
}
