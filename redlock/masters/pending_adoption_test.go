package masters

import (
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

func TestMasterRefusesAReadThatMissesAShownCopy(t *testing.T) {
	t.Parallel()
	server := clientOf(t, realredis.Run(t))
	d := dialectOf(t, server)
	step := func(kind acceptor.Kind, ballot int64) bool {
		return takeStep(t, server, d, &redlock.Call{Table: &redlock.Swap{Key: []byte("g")}, Deadline: time.Minute, Step: &acceptor.Step{
			Kind: kind, Ballot: acceptor.Ballot{Time: ballot}, Life: hourMillis, Freezes: true,
			Keys: []acceptor.Key{{Name: []byte("{g}k"), Life: hourMillis}},
		}}).Step.Done
	}
	for _, key := range []string{"g", "{g}k"} {
		for next, ballot := range map[acceptor.Kind]int64{acceptor.Accept: 2, acceptor.Prepare: 3} {
			do(t, server, "DEL", "g", "{g}k")
			do(t, server, "SET", key, "1")
			step(acceptor.Prepare, 2)
			frozen, release := step(acceptor.Read, 0), unlockSwap(key, "1")
			takeStep(t, server, d, &redlock.Call{Table: &release, Deadline: time.Minute})
			released := step(acceptor.Read, 0)
			step(next, ballot)
			if got, want := [3]bool{frozen, released, step(acceptor.Read, 0)}, [3]bool{true, false, true}; got != want {
				t.Errorf("%s: reads done after the freeze, the release and step %c: got %v, want %v", key, next, got, want)
			}
		}
	}
}
