package exec

import (
	"bytes"
	"strings"
	"testing"
)

// A burst reserves before any of its tasks is counted, so a low estimate overloads the masters.
func TestCommandReservesARoundForEachGroup(t *testing.T) {
	for command, want := range map[string]int{
		"SET k v NX PX 9000":              1,
		"EVAL script 0":                   1,
		"EVAL script 9 k":                 1,
		"EVAL script 2 k {k}:n 9000":      1,
		"EVAL script 2 k k:n 9000":        2,
		"EVAL script 7 a b c d e f g":     7,
		"MSETNX a 1 b 1 c 1":              3,
		"DEL" + strings.Repeat(" k", 107): 100,
	} {
		c, args, got := &Conn{}, bytes.Fields([]byte(command)), 0
		if allocs := testing.AllocsPerRun(10, func() { got = c.roundsOf(args) }); got != want || allocs > 0 {
			t.Errorf("%.30s: got %d rounds and %v allocations, want %d and 0", command, got, allocs, want)
		}
	}
}
