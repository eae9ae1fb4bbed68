package property

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"redlock-proxy/integration/internal/harness"
)

// Random sequences rarely restore a watched key. Here the other proxy runs random steps on keys
// that do not exist, and then deletes them all.
func TestRevertedWatchOfConsensusKeysRepliesAsRedis(t *testing.T) {
	t.Parallel()
	s := newServers(t, startProxiesWith(t, harness.ConsensusFlags(), startRedis(t), startRedis(t), startRedis(t)))
	onKeys := func(name string, keys ...int) step {
		c := command{{text: name}}
		for _, n := range keys {
			c = append(c, word{kind: "key", n: n})
		}
		return step{mode: pipeline, commands: []command{c}}
	}
	hasWideCommand := func(s step) bool {
		return slices.ContainsFunc(s.commands, func(c command) bool { return standsAlone(c.name()) })
	}
	g := generator{s.forms("lock", "hash", "set"), s.forms("generic"), s.forms("rename", "counter")}
	rapid.Check(t, func(t *rapid.T) {
		r := s.newRun(t, mixed, "3")
		for range 2 {
			watcher := uniform(t, proxyCount)
			r.step(onKeys("WATCH", uniform(t, keyCount), uniform(t, keyCount)), route{watcher, watcher})
			steps := slices.DeleteFunc(rapid.SliceOfN(rapid.Custom(g.step), 1, 3).Draw(t, "steps"), hasWideCommand)
			for _, each := range append(steps, onKeys("DEL", 0, 1, 2)) {
				r.step(each, route{other(watcher), other(watcher)})
			}
			exec := onKeys("DEL", uniform(t, keyCount))
			exec.mode = transaction
			r.step(exec, route{watcher, watcher})
		}
	})
}
