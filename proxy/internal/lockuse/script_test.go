package lockuse_test

import (
	"strings"
	"testing"
)

func TestAdviceLeavesLocksWhoseScriptWouldBeRefused(t *testing.T) {
	const (
		enters  = "if~#redis.call('keys','room:*')==0~then~redis.call('set',KEYS[1],1)~end"
		reads   = "return~redis.call('get',KEYS[1])~--"
		clears  = "; EVALSHA clear 0; > keys room:*; > del room:7"
		advised = "room:*"
		left    = "leave room:*"
	)
	calls := func(script string, padding int) string {
		return "; EVAL " + script + strings.Repeat("x", padding) + " 1 room:7"
	}
	for _, tt := range []struct{ name, trace, want string }{
		{"KEYS and a delete", clears, advised},
		{"KEYS and a signal", clears + "; > lpush room-signal:7 1; > expire room-signal:7 1", "possible room-signal:* + room:*"},
		{"KEYS outside a script", "; KEYS room:*; SET room:8 t NX PX 9", advised},
		{"KEYS and a store", clears + "; > set room:8 t PX 9", left},
		{"KEYS and a push into the pattern", clears + "; > rpush room:8 t", left},
		{"a transaction", "; MULTI; KEYS room:*; SET room:8 t NX PX 9; EXEC", left},
		{"a store that did not run", calls(enters, 0) + "; > keys room:*", left},
		{"a store in a long script", calls(enters+"~--", 20<<10) + "; > keys room:*", left},
		{"a long script", calls(reads, 60<<10), advised},
		{"a script that is too long", calls(reads, 64<<10), left},
		{"a script that is nested too deeply", calls(strings.Repeat("do~", 70)+strings.Repeat("end~", 70)+reads, 0), left},
	} {
		if got := advise(lock("room:7") + tt.trace); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
