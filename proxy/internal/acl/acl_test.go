package acl

import (
	"bytes"
	"strings"
	"testing"
)

// testCommands are those of all categories.
var testCommands = NewCommands([]string{"auth", "publish", "subscribe", "psubscribe", "unsubscribe", "watch", "keys", "redlock|status", "client|id", "client|list"}, []string{"incr"})

// rightsOf parses the rules of one user.
func rightsOf(t *testing.T, rules string) *Rights {
	t.Helper()
	found, err := parse("users.acl", "user u "+rules, testCommands)
	if err != nil {
		t.Fatal(err)
	}
	return found["u"]
}

// The rules as ACL LIST shows them tell how they were understood.
func TestRulesApplyFromLeftToRight(t *testing.T) {
	const digits = "7ef9ec0cf2c4facafddd03ab96eca0939d6749b49952bd816f1e0cc6901941d5"
	tests := []struct{ rules, want string }{
		{"", "off resetchannels -@all"},
		{"on >a #" + digits, "on #(hidden) #(hidden) resetchannels -@all"},
		{"on >a nopass", "on nopass resetchannels -@all"},
		{"nopass >a off", "off #(hidden) resetchannels -@all"},
		{"on >a resetpass", "on resetchannels -@all"},
		{"ON ~a* %R~b %w~c %RW~d", "on ~a* %R~b %W~c ~d resetchannels -@all"},
		{"~a ~*", "off ~* resetchannels -@all"},
		{"%R~*", "off %R~* resetchannels -@all"},
		{"allkeys resetkeys ~b", "off ~b resetchannels -@all"},
		{"&a &b", "off resetchannels &a &b -@all"},
		{"&a allchannels", "off &* -@all"},
		{"allchannels resetchannels &c", "off resetchannels &c -@all"},
		{"+get +@read -@dangerous", "off resetchannels -@all +get +@read -@dangerous"},
		{"+get allcommands -KEYS", "off resetchannels +@all -keys"},
		{"+@all nocommands +client|id", "off resetchannels -@all +client|id"},
		{"on nopass ~* &* +@all reset", "off resetchannels -@all"},
		{"sanitize-payload -incr +@hash", "off resetchannels -@all -incr +@hash"},
	}
	for _, tt := range tests {
		if got := rightsOf(t, tt.rules).String(); got != tt.want {
			t.Errorf("%s\n got %s\nwant %s", tt.rules, got, tt.want)
		}
	}
}

func TestWhatIsDenied(t *testing.T) {
	tests := []struct {
		rules, line string
		want        Denial
	}{
		{"+@all", "get k", DeniedKey},
		{"~k", "get k", DeniedCommand},
		{"~k +get", "get k", Allowed},
		{"%W~k +@all", "get k", DeniedKey},
		{"%W~k +@all", "exists k", Allowed},
		{"%W~k %R~k +@all", "getdel k", DeniedKey}, // one rule has to allow both
		{"%RW~k +@all", "getdel k", Allowed},
		{"%W~k +@all", "set k v nx px 1", Allowed},
		{"%W~k +@all", "set k v nx get px 1", DeniedKey},
		{"~a ~b +@all", "del a b", Allowed},
		{"~a ~b +@all", "del a b c", DeniedKey},
		{"~a +@all", "mset a 1 b 2", DeniedKey},
		{"~a ~b +@all", "mset a 1 b 2", Allowed},
		{"~a +@all", "eval x 2 a b", DeniedKey},
		{"~a +@all", "eval x 1 a b", Allowed},
		{"%R~a +@all", "eval x 1 a b", DeniedKey},
		{"%R~a +@all", "eval_ro x 1 a b", Allowed},
		{"~a +@all", "watch a b", DeniedKey},
		{"+@all", "publish c m", DeniedChannel},
		{"&c? +@all", "publish c1 m", Allowed},
		{"&c? +@all", "subscribe c1 d", DeniedChannel},
		{"&c? +@all", "psubscribe c1", DeniedChannel},
		{"&c? +@all", "psubscribe c?", Allowed},
		{"+@all", "unsubscribe c", Allowed},
		{"-@all", "auth u p", Allowed},
		{"+@all -@admin", "redlock|status", DeniedCommand},
		{"+@all -client +client|id", "client|id", Allowed},
		{"+@all -client +client|id", "client|list", DeniedCommand},
	}
	for _, tt := range tests {
		args := bytes.Fields([]byte(tt.line))
		if got := rightsOf(t, tt.rules).Denies(string(args[0]), args); got != tt.want {
			t.Errorf("%s: %s: denied %q, want %q", tt.rules, tt.line, got, tt.want)
		}
	}
}

func TestEveryPasswordOfAUserOpens(t *testing.T) {
	r := rightsOf(t, "on >a #7ef9ec0cf2c4facafddd03ab96eca0939d6749b49952bd816f1e0cc6901941d5")
	for password, want := range map[string]bool{"a": true, "ro": true, "": false, "b": false, "7ef9": false} {
		if got := r.opens([]byte(password)); got != want {
			t.Errorf("%q: %v", password, got)
		}
	}
	if rightsOf(t, "off nopass").opens(nil) || !rightsOf(t, "on nopass").opens([]byte("x")) || rightsOf(t, "on").opens(nil) {
		t.Error("off, nopass or no password is not heeded")
	}
}

// FuzzACL: no file makes the parser panic, and what it understands it
// understands again as it shows it, but for passwords.
func FuzzACL(f *testing.F) {
	f.Add("user a on >x ~k* %R~r &c +@all -@dangerous -client|id +get\n\nuser b")
	f.Add("user a % %~ %X~ # > + - & ~ +@ ( <x")
	f.Add("user \v")
	f.Fuzz(func(t *testing.T, text string) {
		found, err := parse("f", text, testCommands)
		for name, r := range found {
			again, bad := parse("f", "user "+name+" "+strings.ReplaceAll(r.String(), hiddenPassword, ">x"), testCommands)
			if err != nil || bad != nil || again[name].String() != r.String() {
				t.Fatalf("%q: %v", r.String(), bad)
			}
		}
	})
}

// TestRulesOnAnotherServer, which may know only containers, not their subcommands.
func TestRulesOnAnotherServer(t *testing.T) {
	admin := map[string]bool{"@admin": true}
	for _, tt := range []struct {
		rules, name string
		want        Denial
	}{
		{"allkeys +@all -client|list", "client|list", DeniedCommand},
		{"allkeys +@all -client|list", "client|id", Allowed},
		{"allkeys +@all -client|list", "client", DeniedCommand},
		{"allkeys +client|id", "client", DeniedCommand},
		{"allkeys +client", "client|id", Allowed},
		{"allkeys +@all -@admin", "client", DeniedCommand},
		{"allkeys -client|list +@all", "client", Allowed},
	} {
		if got := rightsOf(t, tt.rules).DeniesForeign(&Foreign{Name: tt.name, Categories: admin}); got != tt.want {
			t.Errorf("%s: %s: got %v, want %v", tt.rules, tt.name, got, tt.want)
		}
	}
}
