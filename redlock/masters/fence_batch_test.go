package masters

import (
	"fmt"
	"testing"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock"
)

func TestFenceBatchesAnswerEachRequest(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 1)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "1", "")
	u := c.databases[0].reconciler.ups[0]

	var batcher fenceBatcher
	var batches []*fenceBatch
	var want []redlock.Numbered
	key := make([]byte, 0, 16) // reused, as a client's buffer is
	add := func(n redlock.Numbering, result redlock.Numbered) {
		if b := batcher.add(u.config.Name, n, nil); b != nil {
			batches = append(batches, b)
		}
		want = append(want, result)
	}
	for i := range int64(fenceBatchLimit) {
		key = fmt.Append(key[:0], "k", i)
		add(redlock.Numbering{Key: key, Number: 100 + i, Draw: true}, redlock.Numbered{Votes: true, Mine: true, Given: true, Number: 100 + i})
		add(redlock.Numbering{Key: key, Number: 1, Draw: true}, redlock.Numbered{Votes: true, Mine: true, Number: 100 + i})
		add(redlock.Numbering{Key: key, Number: 1000, Token: []byte("no holder")}, redlock.Numbered{Votes: true})
	}
	if len(batches) != 3 {
		t.Fatalf("got %d batches, want 3", len(batches))
	}
	var got []redlock.Numbered
	for _, b := range batches {
		do(t, clientOf(t, servers[0]), "SCRIPT", "FLUSH") // each batch must bring its script
		got = append(got, u.sendFences(b)...)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("request %d: got %+v, want %+v", i, got[i], want[i])
		}
	}
}

func TestClosedFenceBatchTakesNoMoreRequests(t *testing.T) {
	var batcher fenceBatcher
	first := batcher.add("q", redlock.Numbering{}, nil)
	batcher.close(first)
	if second := batcher.add("q", redlock.Numbering{}, nil); second == nil || len(first.answers) != 1 {
		t.Errorf("a request joined a closed batch of %d", len(first.answers))
	}
}

func TestFenceBatchSurvivesAScriptFlushBetweenItsRequests(t *testing.T) {
	t.Parallel()
	c := openCluster(t, startServers(t, 1)...)
	awaitVoters(t, c, "1", "")
	u := c.databases[0].reconciler.ups[0]
	draw := func(batcher *fenceBatcher, number int64) *fenceBatch {
		return batcher.add(u.config.Name, redlock.Numbering{Key: fmt.Append(nil, number), Number: number, Draw: true}, nil)
	}
	u.sendFences(draw(new(fenceBatcher), 1)) // loads the script

	batcher := new(fenceBatcher)
	b := draw(batcher, 2)
	b.commands, b.answers = dial.AppendCommand(b.commands, "SCRIPT", "FLUSH"), append(b.answers, nil)
	draw(batcher, 3)
	if got := u.sendFences(b); !got[0].Given || got[0].Number != 2 || !got[2].Given || got[2].Number != 3 {
		t.Errorf("got %+v, want the tokens 2 and 3 around the flush", got)
	}
}
