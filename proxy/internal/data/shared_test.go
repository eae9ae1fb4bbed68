package data

import (
	"bytes"
	"testing"
)

// The entries for HIMPORT are those that regenerating the built-in table from Redis 8.10 would add.
func TestNoTableMakesANewKeylessCommandShareable(t *testing.T) {
	commands := table{
		"himport":         {Name: "himport", Container: true},
		"himport|prepare": {Name: "himport|prepare", Shareable: true},
		"himport|set":     {Name: "himport|set", Shareable: true, Keys: []places{{From: 2, Step: 1}}},
		"future":          {Name: "future", Shareable: true},
	}
	for name, c := range *builtinTable() {
		commands[name] = c
	}
	r := &Redis{}
	r.table.Store(&commands)
	for line, want := range map[string]bool{
		"HIMPORT PREPARE row name": false, "FUTURE": false, "HIMPORT SET user row Ada": true,
		"GET a": true, "EVAL x 0": true, "PUBLISH a b": true, "SCAN 0": true, "INFO": true, "COMMAND DOCS": true,
	} {
		if got := r.MayShare(bytes.Fields([]byte(line))); got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}
