package seats

import (
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/dial"
)

func TestMergeDropsOnlyWhatAQuorumDenies(t *testing.T) {
	a, b := Group{"jobs", "a"}, Group{"jobs", "b"}
	tests := []struct {
		name    string
		tallies []Tally
		quorum  int
		want    int64
	}{
		{"two masters know different subscribers", []Tally{{a: 1, b: 0}, {a: 0, b: 1}}, 2, 2},
		{"one master lags behind an unsubscribe", []Tally{{a: 2}, {a: 1}, {a: 1}}, 2, 1},
		{"one master lags behind a subscribe", []Tally{{a: 2}, {a: 2}, {a: 1}}, 2, 2},
		{"one master lags, and another has restarted", []Tally{{a: 1}, {a: 0}, {}}, 2, 1},
		{"one master still has a dead proxy", []Tally{{a: 1}, {}, {}}, 2, 0},
		{"two of five masters have restarted", []Tally{{a: 3}, {}, {}}, 3, 3},
	}
	for _, tt := range tests {
		if got := Merge(tt.tallies, tt.quorum)["jobs"]; got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestMalformedRepliesDoNotPanic(_ *testing.T) {
	for _, text := range []string{"*0\r\n", "*1\r\n$1\r\n\n\r\n", "*2\r\n*0\r\n*1\r\n:1\r\n", "+OK\r\n", "_\r\n"} {
		reply, _ := dial.Cut(text)
		for _, p := range []Presence{Shared, NewPresence()} {
			p.Count([]string{"a", "b"}, false).Read([]dial.Reply{reply, reply})
			new(Receivers).Hidden(p, reply)
		}
	}
}

func TestCountsForPublishAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Receivers
		for i := range countsPerSecond + 1 {
			if got := r.MayCount(); got != (i < countsPerSecond) {
				t.Fatalf("count %d: got %v", i, got)
			}
		}
		time.Sleep(time.Second)
		if !r.MayCount() {
			t.Error("got no count in the next second")
		}
		if r.Hidden(Shared, dial.Reply{Kind: '-', Text: "NOPERM"}); r.MayCount() {
			t.Error("got a count after a refusal")
		}
	})
}
