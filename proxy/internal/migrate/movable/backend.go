package movable

import (
	_ "embed"
	"fmt"
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/dial"
)

//go:embed backend.lua
var backendSteps string

var backendScript = Functions + fmt.Sprintf("local maxPipelinedBytes = %d\n", maxPipelinedBytes) + backendSteps

const (
	maxPipelined      = 100     // keys
	maxPipelinedBytes = 8192    // of one key
	needsOwnTrip      = "ALONE" // also in backend.lua
)

// RoundTrip sends a pipeline, and returns one reply for each command.
type RoundTrip func(commands ...[]string) ([]dial.Reply, error)

// AskBackend returns the reply of the Lua function measure for each key on the data backend.
//
// Redis serves no other client while it works through a pipeline. One round trip therefore measures
// either up to 100 strings and small collections, or one other collection.
func AskBackend(do RoundTrip, names []string) ([]dial.Reply, error) {
	replies, err := askPipelined(do, names)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		if replies[i].Text != needsOwnTrip {
			continue
		}
		alone, err := do([]string{"EVAL", backendScript, "1", name})
		if err != nil {
			return nil, err
		}
		replies[i] = alone[0]
	}
	return replies, nil
}

// Bulky reports for each key on the data backend whether reading all of it needs a round trip of its own.
func Bulky(do RoundTrip, names []string) ([]bool, error) {
	replies, err := askPipelined(do, names)
	bulky := make([]bool, len(names))
	for i, reply := range replies {
		counts := reply.Elements()
		bulky[i] = reply.Text == needsOwnTrip || len(counts) > 0 && counts[0].Int() > maxPipelinedBytes
	}
	return bulky, err
}

func askPipelined(do RoundTrip, names []string) (all []dial.Reply, err error) {
	for batch := range slices.Chunk(names, maxPipelined) {
		replies, err := do(Calls(backendScript, batch, func(name string) []string { return []string{"1", name, "pipelined"} })...)
		if err != nil {
			return nil, err
		}
		all = append(all, replies...)
	}
	return all, nil
}

// Calls returns a pipeline that runs a script once for each item. Only the first call has the script's text.
// The arguments begin with the number of keys.
func Calls[T any](script string, items []T, args func(T) []string) [][]string {
	commands := make([][]string, len(items))
	byText, byDigest := []string{"EVAL", script}, []string{"EVALSHA", descriptor.SHA([]byte(script))}
	for i, item := range items {
		call := byDigest
		if i == 0 {
			call = byText
		}
		commands[i] = slices.Concat(call, args(item))
	}
	return commands
}
