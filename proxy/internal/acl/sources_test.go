package acl

import (
	"bytes"
	"testing"
)

func TestStoreCommandsWriteTheDestinationAndReadTheSources(t *testing.T) {
	rights := rightsOf(t, "+@all %W~out %R~in*")
	for line, want := range map[string]Denial{
		"zunionstore out 2 in1 in2 weights 1 2": Allowed,
		"zunionstore out 2 in1 secret":          DeniedKey,
		"zinterstore out 1 out":                 DeniedKey,
		"zinterstore in1 1 in2":                 DeniedKey,
	} {
		args := bytes.Fields([]byte(line))
		if got := rights.Denies(string(args[0]), args); got != want {
			t.Errorf("%s: got denial %q, want %q", line, got, want)
		}
	}
}
