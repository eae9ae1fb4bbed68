package property

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// A conditional script reads its first key into v, and uses a second key only for some values.
// The proxy therefore cannot find that key by running the script before it has asked the masters.
var (
	conditions = []string{
		"type(v) == 'string' and #v > 0",
		"type(v) == 'string' and v:upper() ~= 'A'",
		"v == 'a'",
		"type(v) == 'table'", // WRONGTYPE
		"not v",
	}
	secondCalls = []string{
		"'SET', SECOND, type(v) == 'string' and v or 'none'",
		"'SET', SECOND, 'b', 'NX'",
		"'GET', SECOND",
		"'DEL', SECOND",
		"'INCR', SECOND",
		"'HINCRBY', SECOND, 'n', 1",
	}
)

func TestPipelinedConditionalScriptsReplyAsRedis(t *testing.T) {
	t.Parallel()
	s := newServers(t, startProxies(t))
	for _, tt := range []struct {
		layout layout
		main   string
	}{{lockLayouts[0], "lock"}, {mixed, "lock"}, {mixed, "hash"}} {
		g := generator{s.forms(tt.main), s.forms("generic"), s.forms("lock")}
		t.Run(tt.layout.name+"/"+tt.main, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				r := s.newRun(t, tt.layout, "3")
				for _, steps := range rapid.SliceOfN(rapid.Custom(g.aroundConditionalScript), 2, 4).Draw(t, "pipelines") {
					r.use(uniform(t, proxyCount))
					r.atOnce(steps)
					r.compareContents(r.keys)
				}
				r.compareEverywhere()
			})
		})
	}
}

// aroundConditionalScript draws a pipeline with a conditional script, usually in a transaction.
// It is short, because other commands on both keys would keep the script in its place.
func (g generator) aroundConditionalScript(t *rapid.T) sequence {
	neighbors := func(most int) []command {
		all := slices.Concat(rapid.SliceOfN(rapid.Custom(g.commands), 0, most).Draw(t, "neighbors")...)
		return slices.DeleteFunc(all, func(c command) bool { return standsAlone(c.name()) })
	}
	return sequence{
		{mode: pipeline, commands: append(drawForm(t, g.main[0]), neighbors(2)...)},
		{mode: pick(t, transaction, transaction, transaction, pipeline), commands: append([]command{drawConditionalScript(t)}, neighbors(1)...)},
		{mode: pipeline, commands: neighbors(4)},
	}
}

func drawConditionalScript(t *rapid.T) command {
	declared, name := "2", "KEYS[2]"
	if rarely(t, 4) {
		declared, name = "1", "ARGV[1]"
	}
	call := strings.ReplaceAll(pick(t, secondCalls...), "SECOND", name)
	body := "local v = redis.pcall('GET', KEYS[1]) if " + pick(t, conditions...) + " then return redis.pcall(" + call + ") end return 'skipped'"
	keys := pick(t, [2]int{0, 1}, [2]int{1, 0}, [2]int{0, 2}, [2]int{2, 0})
	return command{{text: "EVAL"}, {text: body}, {text: declared}, {kind: "key", n: keys[0]}, {kind: "key", n: keys[1]}}
}
