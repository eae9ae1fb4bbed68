package masters

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/register/acceptor"
)

// takeSteps has a server take some steps in one script call.
func takeSteps(t *testing.T, c testClient, d *codec.Dialect, calls ...*redlock.Call) (answers []redlock.Answer) {
	t.Helper()
	e := encoderNow()
	e.Combined(calls, d)
	codec.DecodeCombined(calls, say(t, c, &e), func(a redlock.Answer) { answers = append(answers, a) })
	return answers
}

func stepOn(key string, s acceptor.Step) *redlock.Call {
	return &redlock.Call{Table: &redlock.Swap{Key: []byte(key)}, Step: &s, Deadline: time.Minute}
}

// groupStep returns a random step on a group's name. Half of the Accepts have the ballot that is promised.
func (w *twins) groupStep(i int, key string) *redlock.Call {
	s := *w.randomStep(i).Step
	s.Keys = nil
	if r := w.store.entries[key].record; r != nil && s.Kind == acceptor.Accept && w.IntN(2) == 0 {
		s.Ballot, s.Next = r.Promised, acceptor.Ballot{Time: w.Int64N(2) * (r.Promised.Time + 1)}
	}
	return stepOn(key, s)
}

func TestCombinedStepsLikeRealRedis(t *testing.T) {
	t.Parallel()
	w := twins{testenv.Rand(t), t, clientOf(t, realredis.Run(t)), newStore(), time.Now().UnixMilli()}
	d := dialectOf(t, w.server)
	for i := range 500 {
		w.plant(twinKeys[w.IntN(3)])
		var calls []*redlock.Call
		for _, key := range twinKeys {
			calls = append(calls, w.groupStep(i, key))
		}
		for k, got := range takeSteps(t, w.server, d, calls...) {
			if want := describeStepAnswer(w.store.take(w.now, w.now*1000, calls[k])); got.Step == nil || describeStepAnswer(got.Step) != want {
				t.Fatalf("%+v: got %+v %s, want %s", calls[k].Step, got.Step, got.Reason, want)
			}
		}
		w.compareKeys()
	}
}

// Each of some combined steps fails exactly if it would fail alone.
func TestCombinedStepsFailIndependently(t *testing.T) {
	t.Parallel()
	first, second := acceptor.Ballot{Time: 1}, acceptor.Ballot{Time: 2}
	accept := acceptor.Step{Kind: acceptor.Accept, Ballot: first, Life: hourMillis, Value: []byte("v")}
	prepare := acceptor.Step{Kind: acceptor.Prepare, Ballot: second, Life: hourMillis}
	for setup, want := range map[string][]string{ // error codes
		"CONFIG SET maxmemory 1":                    {"", "OOM", "OOM", "", ""},
		"ACL SETUSER default resetkeys ~old* ~new2": {"", "NOPERM", "", "", "NOPERM"},
		"CONFIG SET min-replicas-to-write 1":        {"NOREPLICAS", "NOREPLICAS", "NOREPLICAS", "NOREPLICAS", ""},
		"REPLICAOF 127.0.0.1 0":                     {"READONLY", "READONLY", "READONLY", "READONLY", ""},
		"ACL SETUSER default -set -type -pexpireat": {"", "", "", "", ""},
	} {
		s := realredis.Run(t)
		c := clientOf(t, s)
		d := dialectOf(t, c)
		takeSteps(t, c, d, stepOn("old1", accept), stepOn("old2", accept), stepOn("old3", accept))
		s.Must(setup)
		late := stepOn("old3", prepare)
		late.Deadline = -time.Minute
		answers := takeSteps(t, c, d, stepOn("old1", accept), stepOn("new1", prepare), stepOn("new2", accept), stepOn("old2", prepare), stepOn("new3", acceptor.Step{Kind: acceptor.Read}), late)
		var got []string
		for _, a := range answers[:len(want)] {
			code, _, _ := strings.Cut(a.Reason, " ")
			if got = append(got, code); a.Applied != (a.Reason == "") {
				t.Errorf("%s: %+v", setup, a)
			}
		}
		if !slices.Equal(got, want) || answers[len(want)].Reason != redlock.ReasonTooLate {
			t.Errorf("%s: got the errors %q and %q, want %q and a late step", setup, got, answers[len(want)].Reason, want)
		}
	}
}

// A step with tagged keys keeps its place among the calls on those keys.
func TestOnlyStepsOnOneKeyAreCombined(t *testing.T) {
	read, tagged := acceptor.Step{Kind: acceptor.Read}, acceptor.Step{Kind: acceptor.Read, Keys: []acceptor.Key{{Name: []byte("{c}x")}}}
	w := &worker{seen: newKeySet(), batch: []*redlock.Call{
		stepOn("a", read), stepOn("b", read), stepOn("a", read), stepOn("c", tagged), stepOn("d", read), stepOn("e", read),
	}}
	order := slices.Clone(w.batch)
	if w.combine(&masterConn{}); fmt.Sprint(w.sizes) != "[2 1 1 2]" || !slices.Equal(w.batch, order) {
		t.Errorf("commands of %v calls, want [2 1 1 2] in the same order", w.sizes)
	}
}
