//go:build linux

package stage

import (
	"reflect"
	"testing"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

func TestWritesAreThoseOfOneKey(t *testing.T) {
	m := &Master{server: &Server{monitor: &monitor{keepWrites: true}}}
	for _, line := range []string{
		`+1700000001.000001 [0 lua] "SET" "race:1" "a \"b\"\xff"`,
		`+1700000001.1 [0 lua] "GET" "race:1"`,
		`+1700000001.2 [0 lua] "DEL" "race:10" "pair-race:1"`,
		`+1700000002.0 [0 127.0.0.1:1] "DEL" "g:race:1"`,
	} {
		m.server.monitor.note(line)
	}
	want := []ledger.Write{
		{At: time.Second + time.Microsecond, Args: []string{"SET", "race:1", "a \"b\"\xff"}},
		{At: 2 * time.Second, Args: []string{"DEL", "g:race:1"}},
	}
	if got := m.Writes("race:1", time.Unix(1700000000, 0)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
