package conf

import (
	"strings"
	"testing"
)

// imageEnvironment is what the Dockerfile sets.
var imageEnvironment = []string{"REDLOCK_LISTEN=0.0.0.0:6379", "REDLOCK_PROTECTED_MODE=false"}

func TestOpenProxyRefusesABackendWithAPassword(t *testing.T) {
	read := files(map[string]string{"pass": "hush"})
	for line, refused := range map[string]bool{
		"--data=redis://:hush@cache":                                           true,
		"--data=redis://:hush@cache --print-config":                            true,
		"--data=redis://cache?password=hush":                                   true,
		"--data=redis+sentinel://:hush@a,b/name":                               true,
		"--data=cache --data-password=hush":                                    true,
		"--data=cache --data-password-file=pass":                               true,
		"--data=redis://:hush@cache --listen=127.0.0.1:1 --cluster-listen=:70": true,

		"--data=cache": false,
		"--data=redis://:hush@cache --requirepass=other":     false,
		"--data=redis://:hush@cache --requirepass-file=pass": false,
		"--data=redis://:hush@cache --aclfile=users":         false,
		"--data=redis://:hush@cache --protected-mode":        false,
		"--data=redis://:hush@cache --listen=127.0.0.1:1":    false,
		"--data=redis://:hush@cache healthcheck":             false,
		"advise redis://:hush@cache":                         false,
	} {
		_, err := Parse(strings.Fields(line), imageEnvironment, read)
		if refused != (err != nil) {
			t.Errorf("%s: got %v, want refused: %v", line, err, refused)
		} else if refused && (!strings.Contains(err.Error(), "set --requirepass-file") || strings.Contains(err.Error(), "hush")) {
			t.Errorf("%s: got %q, want the remedy and no password", line, err)
		}
	}
}

func TestWhoMaySeeTheStatusPage(t *testing.T) {
	read := files(map[string]string{"pass": "hush"})
	for line, local := range map[string]bool{
		"--requirepass-file=pass": true,
		"--aclfile=users":         true,
		"--protected-mode":        true,
		"--listen=127.0.0.1:1":    true,

		"": false, // anyone can run KEYS
		"--requirepass-file=pass --status-page=true":            false,
		"--requirepass-file=pass --metrics-password-file=pass":  false,
		"--requirepass-file=pass --metrics-addr=127.0.0.2:9100": false,
	} {
		c, err := Parse(strings.Fields("--metrics-addr=:9100 "+line), imageEnvironment, read)
		if err != nil || !c.StatusPage || c.StatusPageLocal != local {
			t.Errorf("%s: got page %v, local %v, %v; want local: %v", line, c.StatusPage, c.StatusPageLocal, err, local)
		}
	}
}
