package data

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"

	"redlock-proxy/redlock/dial"
)

func TestSoundsLikeLock(t *testing.T) {
	for want, keys := range map[bool]string{
		true:  "lock:a LOCKS:a a:mutex redlock:a redisson_lock__x {a}:rwlock topicLock joblock:1 dblock block:7:lock lock7",
		false: "blocklist:a clock:a ip:BLOCKED userBlock adblock timeclock blockchain lockout:7 unlocked:badge cache:1",
	} {
		for key := range strings.FieldsSeq(keys) {
			if got := soundsLikeLock(key); got != want {
				t.Errorf("%s: got %v, want %v", key, got, want)
			}
		}
	}
}

func TestPatternKeepsTheLockWord(t *testing.T) {
	for key, want := range map[string]string{
		"lock:clock": "lock:*", "lock42": "lock*", "lock_a7": "lock_*", "4f2c-lock": "*-lock", "user.7.lock": "user.*.lock",
	} {
		if got := patternOf(key); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}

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
		a := adviser{found: map[string]*sighting{"lock:*": {}}}
		a.write(&out, &addr)
		if got := out.String(); !strings.Contains(got, " --data "+want+" --lock-keys") || strings.Contains(got, "hush") {
			t.Errorf("got %s, want --data %s", got, want)
		}
	}
}
