package acl

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/commands"
)

func TestRulesThatServersSave(t *testing.T) {
	for _, rules := range []string{"-xgroup|help", "+@json -ft.search", "+select|0", "+debug|sleep", "db=1,2", "resetdbs", "~a\u00a0b"} {
		if got := rightsOf(t, "alldbs "+rules).String(); !strings.Contains(got, rules) {
			t.Errorf("%s: got %s", rules, got)
		}
	}
	for _, rule := range []string{"-flushal", "-flushall.", "-xgroup|hlep", "-select|0", "-@dangerus", "db=x", "(+get)"} {
		if _, err := parse("f", "user u "+rule, testCommands); err == nil {
			t.Errorf("%s is accepted", rule)
		}
	}
}

func TestLaterRulesOverrideAFirstArgument(t *testing.T) {
	for rules, want := range map[string]Denial{
		"+get|a": Allowed, "+get|b": DeniedCommand, "+get|a -get": DeniedCommand, "+get|a -@read": DeniedCommand, "+get|a -@all": DeniedCommand,
	} {
		if got := rightsOf(t, "~* "+rules).Denies("get", bytes.Fields([]byte("get a"))); got != want {
			t.Errorf("%s: denied %q, want %q", rules, got, want)
		}
	}
}

func TestFileEncodings(t *testing.T) {
	const text = "# users\r\nuser u on >secret\r\n"
	utf16 := strings.Join(strings.Split(text, ""), "\x00") + "\x00"
	for _, content := range []string{"\uFEFF" + text, "user v\n\uFEFF" + text, "\xff\xfe" + utf16, strings.ReplaceAll(text, "\n", "")} {
		path := filepath.Join(t.TempDir(), "users.acl")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if users, err := Open(path, testCommands, &commands.Env{}); err != nil || !users.Find("u").Opens([]byte("secret")) {
			t.Errorf("%q: the user cannot log in: %v", content, err)
		}
	}
}
