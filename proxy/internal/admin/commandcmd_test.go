package admin

import (
	"strings"
	"testing"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/status/locktest"
)

// What COMMAND says is served has to be served, and the other way round.
func TestCatalogAndCommandsAgree(t *testing.T) {
	s, c := newCommands(t)
	for _, one := range catalog.All() {
		cmd := s.table[one.Name]
		switch {
		case commands.IsLock([]byte(one.Name)):
		case cmd == nil:
			t.Errorf("COMMAND lists %q, which is not served", one.Name)
		case cmd.arity != one.Arity:
			t.Errorf("%s: arity %d, COMMAND says %d", one.Name, cmd.arity, one.Arity)
		}
	}
	for name, cmd := range s.table {
		for _, sub := range cmd.subs {
			if one, ok := catalog.Lookup(sub.Name); ok && one.Arity != sub.arity {
				t.Errorf("%s: arity %d, COMMAND says %d", sub.Name, sub.arity, one.Arity)
			}
		}
		if commands.IsLock([]byte(name)) || s.refused[name].why != "" {
			t.Errorf("%q is answered here, and elsewhere too", name)
		}
	}
	for name := range s.refused {
		if _, ok := catalog.Lookup(name); ok {
			t.Errorf("%q is refused, but COMMAND lists it", name)
		}
		if got, _ := say(t, s, c, name); !strings.HasPrefix(got, "-ERR redlock-proxy: "+strings.ToUpper(name)+" is not served: ") {
			t.Errorf("%s = %q", name, got)
		}
	}
}

func TestCommandReplies(t *testing.T) {
	tests := []struct{ line, two, three string }{
		{"COMMAND INFO get nope",
			"*2\r\n*10\r\n$3\r\nget\r\n:2\r\n*2\r\n+readonly\r\n+fast\r\n:1\r\n:1\r\n:1\r\n*3\r\n+@read\r\n+@string\r\n+@fast\r\n*0\r\n*0\r\n*0\r\n$-1\r\n",
			"*2\r\n*10\r\n$3\r\nget\r\n:2\r\n~2\r\n+readonly\r\n+fast\r\n:1\r\n:1\r\n:1\r\n~3\r\n+@read\r\n+@string\r\n+@fast\r\n~0\r\n~0\r\n~0\r\n_\r\n"},
		{"COMMAND DOCS ping nope",
			"*2\r\n$4\r\nping\r\n*6\r\n$7\r\nsummary\r\n$…\r\n$5\r\nsince\r\n$5\r\n1.0.0\r\n$5\r\ngroup\r\n$10\r\nconnection\r\n",
			"%1\r\n$4\r\nping\r\n%3\r\n$7\r\nsummary\r\n$…\r\n$5\r\nsince\r\n$5\r\n1.0.0\r\n$5\r\ngroup\r\n$10\r\nconnection\r\n"},
		{"COMMAND DOCS script", "*2\r\n$6\r\nscript\r\n*8\r\n…$11\r\nsubcommands\r\n*…$13\r\nscript|exists\r\n…", "%1\r\n$6\r\nscript\r\n%4\r\n…$11\r\nsubcommands\r\n%…$13\r\nscript|exists\r\n…"},
		{"COMMAND LIST FILTERBY PATTERN P?NG", "*1\r\n$4\r\nping\r\n", ""},
		{"COMMAND LIST FILTERBY ACLCAT scripting", "*…$4\r\neval\r\n$7\r\neval_ro\r\n…", ""},
		{"COMMAND GETKEYS set k v NX", "*1\r\n$1\r\nk\r\n", ""},
		{"COMMAND GETKEYS mget a b", "*2\r\n$1\r\na\r\n$1\r\nb\r\n", ""},
		{"COMMAND GETKEYS evalsha x 1 k tok", "*1\r\n$1\r\nk\r\n", ""},
		{"COMMAND GETKEYS evalsha x 9223372036854775807 k", "*0\r\n", ""},
		{"COMMAND GETKEYS eval x 0", "*0\r\n", ""},
		{"COMMAND GETKEYS ping x", "-ERR The command has no key arguments\r\n", ""},
		{"COMMAND GETKEYS set k", "-ERR Invalid number of arguments specified for command\r\n", ""},
	}
	for _, proto := range []int{2, 3} {
		s, c := newCommands(t)
		c.Proto = proto
		for _, test := range tests {
			want := test.two
			if proto == 3 && test.three != "" {
				want = test.three
			}
			if got, _ := say(t, s, c, test.line); !locktest.Like(got, want) {
				t.Errorf("RESP%d %s\n got %q\nwant %q", proto, test.line, got, want)
			}
		}
	}
}
