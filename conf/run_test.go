package conf

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func parseRun(line string, environ ...string) (RunConfig, error) {
	return ParseRun(strings.Fields(line), environ, files(map[string]string{"pw": "from-file\r\n"}))
}

func TestRunSettings(t *testing.T) {
	for line, change := range map[string]func(*RunConfig){
		"--url p:1 job -- ls -l --":                    func(c *RunConfig) { c.Command = []string{"ls", "-l", "--"} },
		"job --url=redis://p:1/0 -- ls":                func(*RunConfig) {},
		"--url redis://p:1/3 job -- ls":                func(c *RunConfig) { c.DB = 3 },
		"--url p:1 --wait job -- ls":                   func(c *RunConfig) { c.Wait = longestRunWait },
		"--url p:1 job --wait -- ls":                   func(c *RunConfig) { c.Wait = longestRunWait },
		"--url p:1 --wait 5m job -- ls":                func(c *RunConfig) { c.Wait = 5 * time.Minute },
		"--url p:1 --hold-at-least 1d job -- ls":       func(c *RunConfig) { c.HoldAtLeast = 24 * time.Hour },
		"--url p:1,q --url r:2 job -- ls":              func(c *RunConfig) { c.Proxies = []Master{{Address: "p:1"}, {Address: "q:6379"}, {Address: "r:2"}} },
		"--url redis://u:x@p:1 --password y job -- ls": func(c *RunConfig) { c.Proxies[0].Username, c.Proxies[0].Password = "u", "x" },
		"--url p:1 job -- ls --help":                   func(c *RunConfig) { c.Command = []string{"ls", "--help"} },
		"--url p:1 --signal command job -- ls":         func(c *RunConfig) { c.Signal = "command" },
		"--url p:1 --kill-after 2m job -- ls":          func(c *RunConfig) { c.KillAfter = 2 * time.Minute },
		"--url p:1 --wait 2fa-sync -- ls":              func(c *RunConfig) { c.Key, c.Wait = "2fa-sync", longestRunWait },
		"--url p:1 --wait --holders 3 job -- ls":       func(c *RunConfig) { c.Holders, c.Wait = 3, longestRunWait },
		"--nonsense --help":                            func(c *RunConfig) { *c = RunConfig{Help: true} },
	} {
		want := RunConfig{Proxies: []Master{{Address: "p:1"}}, Key: "job", Command: []string{"ls"}, Holders: 1, Lease: 15 * time.Second, Signal: "group", KillAfter: 30 * time.Second}
		change(&want)
		if got, err := parseRun(line); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", line, got, err, want)
		}
	}
}

func TestRunVariables(t *testing.T) {
	c, err := parseRun("job -- ls", `REDLOCK_URL="redis://p:1"`, "REDLOCK_PASSWORD_FILE=pw",
		"REDLOCK_LISTEN=:6379", "REDLOCK_USER=x", "REDLOCK_SLOT=2", "REDLOCK_PORT=tcp://10.0.0.1:1", "REDLOCK_HOLD_AT_LEST=1m")
	if err != nil {
		t.Fatal(err)
	}
	if got := c.Proxies[0]; got.Address != "p:1" || got.CurrentPassword() != "from-file" {
		t.Errorf("got %+v", got)
	}
	if want := []string{"REDLOCK_HOLD_AT_LEST is ignored; did you mean REDLOCK_HOLD_AT_LEAST?"}; !reflect.DeepEqual(c.Warnings, want) {
		t.Errorf("got the warnings %q, want %q", c.Warnings, want)
	}
}

func TestRunFaults(t *testing.T) {
	for line, want := range map[string]string{
		"job -- ls":                                   "--url: is required",
		"--url p job ls -l":                           "then -- and a command",
		"--url p job --":                              "then -- and a command",
		"--url p a b -- ls":                           "one lock name",
		"--url p --leese=1s job -- ls":                "did you mean --lease?",
		"--url p --wait 30 job -- ls":                 "is not a duration",
		"--url p --signal TERM job -- ls":             "command",
		"--url p --holders 0 job -- ls":               "out of range: 1 to 100",
		"--url p --holders many job -- ls":            "not a whole number",
		"--url p --lease 10ms job -- ls":              "out of range",
		"--url redis://p/1,redis://q/2 job -- ls":     "item 2: names another database",
		"--url redis://:se/cret@p job -- ls":          "percent-encode",
		"--url p --password-file none job -- ls":      "--password-file: open none",
		"--url rediss://p --tls-key-file k job -- ls": "needs --tls-cert-file",
	} {
		if _, err := parseRun(line); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "cret") {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}
