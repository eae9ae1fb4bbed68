package masters

import (
	"redlock-proxy/redlock"
	"testing"
)

func TestSeveralKeysOverMasters(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	for name, c := range map[string]*Cluster{"servers": openCluster(t, servers...), "embedded": openCluster(t)} {
		t.Run(name, func(t *testing.T) {
			if name == "servers" {
				awaitVoters(t, c, "123", "")
			}
			decide := func(s redlock.Swap, which redlock.Case, applied bool, a, b string) {
				t.Helper()
				out := decideOn(t, c, s)
				if out.Err != nil || out.Case != which || out.Applied != applied || string(out.State.Value) != a || string(out.Parts[0].Value) != b {
					t.Fatalf("%+v, want case %d applied %v %q %q", out, which, applied, a, b)
				}
			}
			set := func(value string) redlock.Leaf {
				return redlock.Leaf{Effect: redlock.Set, Value: []byte(value), TTL: 100_000}
			}
			look, extend := redlock.Leaf{Effect: redlock.Learn}, redlock.Leaf{Effect: redlock.Expire, TTL: 200_000}
			second := twoKeys("t", look, redlock.Leaf{Effect: redlock.Delete})
			second.Mine = redlock.Leaf{}
			decide(twoKeys("t", set("t"), look), redlock.CaseAbsent, true, "", "")
			decide(twoKeys("x", set("x"), look), redlock.CaseOther, false, "t", "t")
			decide(twoKeys("t", look, extend), redlock.CaseMine, true, "t", "t")
			decide(second, redlock.CaseMine, true, "t", "t")
			decide(twoKeys("t", look, extend), redlock.CaseOther, false, "t", "")
			decide(redlock.Swap{Key: []byte("a"), Absent: look, Mine: look, Other: look, Wrong: look, And: []redlock.Part{{Key: []byte("b")}}}, redlock.CaseOther, false, "t", "")
		})
	}
}
