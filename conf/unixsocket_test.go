package conf

import (
	"fmt"
	"strings"
	"testing"
)

func TestHealthcheckFindsTheSocket(t *testing.T) {
	for line, want := range map[string]string{
		"--unixsocket /s":                                  "127.0.0.1:6380",
		"--unixsocket s --listen off":                      "unix://s",
		"valkey-server --port 0 --unixsocket /s":           "unix:///s",
		"--address unix:///Run/a%20b":                      "unix:///Run/a b",
		"--unixsocket /s --listen off --address host:7000": "host:7000",
	} {
		if c, err := parseRedisLine(line + " healthcheck"); err != nil || c.Address() != want {
			t.Errorf("%s: got %q, %v; want %q", line, c.Address(), err, want)
		}
	}
}

func TestSocketURLOfTheDataBackend(t *testing.T) {
	for _, url := range []string{"unix://app:hush@/Run/2", "unix:///Run/2?db=3&username=app&password=hush"} {
		c := parse(t, []string{"--data", url, "--print-config"})
		if m := c.Data; m.Address != "unix:///Run/2" || m.Username != "app" || m.Password != "hush" || m.TLS != nil {
			t.Errorf("%s: got %+v", url, m)
		}
		if shown := fmt.Sprint(c.Settings, c.Warnings); strings.Contains(shown, "hush") {
			t.Errorf("%s: the password is in %s", url, shown)
		}
	}
}

func TestSocketURLOfTheRunner(t *testing.T) {
	c, err := ParseRun(strings.Fields("--url unix://:hush@/run/2?db=3,redis://host/3 job -- true"), nil, files(nil))
	if err != nil || c.DB != 3 || c.Proxies[0].Address != "unix:///run/2" || c.Proxies[0].Password != "hush" {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestSocketSettingsRefused(t *testing.T) {
	long := "/" + strings.Repeat("s", 110)
	for line, want := range map[string]string{
		"--unixsocket " + long:                             "limited to",
		"--unixsocket unix:///s":                           "a file's path",
		"--unixsocket @abstract":                           "--unixsocket",
		"--unixsocket /s --unixsocketperm 778":             "octal",
		"--unixsocket /s --unixsocketperm 1777":            "octal",
		"--unixsocket /s --listen off --sentinel-listen 1": "cannot be directed to a Unix socket",
		"--masters unix://:hush@/s,b,c":                    "needs host:port",
		"--data unix://" + long:                            "limited to",
		"--data unix://":                                   "unix:///run",
		"--data unix://:hush@run/s":                        "unix:///run",
		"--data unix://:1/hush@/s":                         "percent-encode",
		"--data unix:///s?ssl=true":                        "TLS is not supported",
		"--data unix+sentinel://host/name":                 "--data",
		"healthcheck --address unix://:hush@/s":            "credentials",
	} {
		if _, err := parseRedisLine(line); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}
