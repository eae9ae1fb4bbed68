package property

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"redlock-proxy/integration/internal/harness"
)

func TestWatchNoticesARevertedWriteOfAnotherProxy(t *testing.T) {
	t.Parallel()
	proxies := startProxies(t).proxyAddrs
	watcher, writer := dial(t, proxies[0]), dial(t, proxies[1])
	expect(t, watcher.do("WATCH", "key"), "+OK")
	expect(t, writer.do("SADD", "key", "a"), ":1")
	expect(t, writer.do("SPOP", "key"), `"a"`)
	expect(t, watcher.pipeline([][]string{{"MULTI"}, {"EXISTS", "key"}, {"EXEC"}})[2], "*nil")
}

func TestRevertedWatchRepliesAsRedis(t *testing.T) {
	t.Parallel()
	checkRevertedWatches(t, nil)
}

func TestRevertedWatchOfConsensusKeysRepliesAsRedis(t *testing.T) {
	t.Parallel()
	checkRevertedWatches(t, harness.ConsensusFlags())
}

// Random sequences rarely restore a watched key. Here the other proxy runs random steps on keys
// that do not exist, and then deletes them all.
func checkRevertedWatches(t *testing.T, flags []string) {
	s := newServers(t, startProxiesWith(t, flags, startRedis(t), startRedis(t), startRedis(t)))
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
