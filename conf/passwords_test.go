package conf

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func TestFilesSavedOnWindows(t *testing.T) {
	cert, key := selfSigned(t)
	for _, e := range []encoding.Encoding{
		unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		content := map[string]string{"pass": "pä55\n", "chain": cert + byteOrderMark + cert, "key": key}
		for name, text := range content {
			var err error
			if content[name], err = e.NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n")); err != nil {
				t.Fatal(err)
			}
		}
		c, err := Parse(argv("--requirepass-file=pass|--tls-port=1|--tls-cert-file=chain|--tls-key-file=key|--tls-ca-cert-file=chain"), nil, files(content))
		if err != nil {
			t.Fatalf("%v: %v", e, err)
		}
		if chain := c.TLS.Config().Certificates[0].Certificate; c.RequirePass != "pä55" || len(chain) != 2 {
			t.Errorf("%v: got password %q and %d certificates, want pä55 and 2", e, c.RequirePass, len(chain))
		}
	}
}

func TestPasswordFileReloads(t *testing.T) {
	content := map[string]string{"pass": "old\n"}
	c, err := Parse(argv("--masters=a,redis://:own@b|--masters-password-file=pass"), nil, files(content))
	if err != nil {
		t.Fatal(err)
	}
	if c.Masters[1].CurrentPassword != nil {
		t.Error("the file overrides the password in a URL")
	}
	check := func(changed, fails bool, want string) {
		t.Helper()
		gotChanged, err := c.PasswordFiles.Masters.Changed(), c.PasswordFiles.Masters.Reload()
		if got := c.Masters[0].CurrentPassword(); gotChanged != changed || (err != nil) != fails || got != want {
			t.Errorf("%q: changed %v, error %v, password %q", content, gotChanged, err, got)
		}
	}
	check(false, false, "old")
	content["pass"] = "\n"
	check(true, true, "old")
	delete(content, "pass")
	check(true, true, "old")
	content["pass"] = "new"
	check(true, false, "new")
}

func TestHealthcheckSurvivesAMissingPasswordFile(t *testing.T) {
	if c := parse(t, argv("healthcheck|--requirepass-file=missing")); c.RequirePass != "" {
		t.Errorf("got password %q", c.RequirePass)
	}
}
