package movable

import (
	_ "embed"
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/redlock/dial"
)

//go:embed backend.lua
var backendSteps string

const (
	maxPipelined      = 100     // keys
	maxPipelinedBytes = 8192    // of one key; also in backend.lua
	needsOwnTrip      = "ALONE" // also in backend.lua
)

// RoundTrip sends a pipeline, and returns one reply for each command.
type RoundTrip func(commands ...[]string) ([]dial.Reply, error)

// AskBackend returns the reply of the Lua function measure for each key on the data backend.
//
// Redis serves no other client while it works through a pipeline. One round trip therefore measures
// either up to 100 strings and small collections, or one other collection.
func AskBackend(do RoundTrip, names []string) ([]dial.Reply, error) {
	script := Functions + backendSteps
	replies, err := askPipelined(do, script, names)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		if replies[i].Text != needsOwnTrip {
			continue
		}
		alone, err := do([]string{"EVAL", script, "1", name})
		if err != nil {
			return nil, err
		}
		replies[i] = alone[0]
	}
	return replies, nil
}

// Bulky reports for each key on the data backend whether reading all of it needs a round trip of its own.
func Bulky(do RoundTrip, names []string) ([]bool, error) {
	replies, err := askPipelined(do, Functions+backendSteps, names)
	bulky := make([]bool, len(names))
	for i, reply := range replies {
		counts := reply.Elements()
		bulky[i] = reply.Text == needsOwnTrip || len(counts) > 0 && counts[0].Int() > maxPipelinedBytes
	}
	return bulky, err
}

func askPipelined(do RoundTrip, script string, names []string) (all []dial.Reply, err error) {
	sha := descriptor.SHA([]byte(script))
	for batch := range slices.Chunk(names, maxPipelined) {
		commands := [][]string{{"EVAL", script, "1", batch[0], "pipelined"}}
		for _, name := range batch[1:] {
			commands = append(commands, []string{"EVALSHA", sha, "1", name, "pipelined"})
		}
		replies, err := do(commands...)
		if err != nil {
			return nil, err
		}
		all = append(all, replies...)
	}
	return all, nil
}
