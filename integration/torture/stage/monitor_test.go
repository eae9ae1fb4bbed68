//go:build linux

package stage

import (
	"testing"
	"time"
)

func TestCopiedSeesWhatAResyncWrites(t *testing.T) {
	const (
		resync   = `"EVAL" "script" "2" "` + recordKey + `" "k"`
		register = `"EVALSHA" "9392" "1" "k"`
	)
	for _, tt := range []struct {
		name, script, write string
		want                bool
	}{
		{"string", resync, `"SET" "k" "a"`, true},
		{"frozen copy", resync, `"HSET" "k" "copy" "a" "tag" "7"`, true},
		{"placeholder", resync, `"HSET" "k" "copy" "redlock-proxy:{redlock}:restoring:0d" "tag" "2"`, true},
		{"another token", resync, `"HSET" "k" "copy" "b" "tag" "7"`, false},
		{"freeze of an existing copy", register, `"HSET" "k" "copy" "a" "tag" "7"`, false},
	} {
		m := new(monitor)
		m.note("+1.0 [0 127.0.0.1:1] " + tt.script)
		m.note("+1.1 [0 lua] " + tt.write)
		s := &Stage{spares: []*Server{{monitor: m}}}
		if got := s.Copied("k", "a", time.Time{}); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
