package masters

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/replica"
)

// fencedMaster is one master, whose fencing tokens a test chooses.
type fencedMaster struct {
	t       *testing.T
	cluster *Cluster
	names   func() []string // of the master's keys
}

func forEachFencedMaster(t *testing.T, test func(m *fencedMaster)) {
	t.Run("server", func(t *testing.T) {
		t.Parallel()
		servers := startServers(t, 1)
		c, client := openCluster(t, servers...), clientOf(t, servers[0])
		awaitVoters(t, c, "1", "")
		test(&fencedMaster{t, c, func() []string {
			names, err := do(t, client, "KEYS", "*").AsStrSlice()
			if err != nil {
				t.Fatal(err)
			}
			return names
		}})
	})
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		c, err := Open(Config{Embedded: 1})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		test(&fencedMaster{t, c, func() (names []string) {
			e := c.inUse()[0].masters[0].(*embedded)
			if err := e.Read(t.Context(), false, func(replica.Reader) error {
				for name := range e.store.entries {
					names = append(names, name)
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			return names
		}})
	})
}

func (m *fencedMaster) ask(n redlock.Numbering) redlock.Numbered {
	m.t.Helper()
	answer := make(chan redlock.Numbered, 1)
	m.cluster.inUse()[0].masters[0].(redlock.Numberer).Fence(n, func(a redlock.Numbered) { answer <- a })
	a := <-answer
	if !a.Votes {
		m.t.Fatalf("no vote: %s", a.Reason)
	}
	return a
}

func (m *fencedMaster) draw(name string, number int64) redlock.Numbered {
	return m.ask(redlock.Numbering{Key: []byte(name), Number: number, Draw: true})
}

// useOtherNames issues increasing tokens for so many names that earlier ones leave the queue.
func (m *fencedMaster) useOtherNames(from int64) {
	const atOnce = 32
	master, answers := m.cluster.inUse()[0].masters[0].(redlock.Numberer), make(chan redlock.Numbered, atOnce)
	for next := from; next < from+codec.FenceQueueLength+2*atOnce; {
		for range atOnce {
			next++
			master.Fence(redlock.Numbering{Key: fmt.Append(nil, "other:", next), Number: next, Draw: true}, func(a redlock.Numbered) { answers <- a })
		}
		for range atOnce {
			if a := <-answers; !a.Given {
				m.t.Fatalf("got %+v, want the token issued", a)
			}
		}
	}
}

// remembered returns the locks whose last fencing token has a key.
func (m *fencedMaster) remembered() map[string]bool {
	locks := map[string]bool{}
	for _, name := range m.names() {
		if _, lock, found := strings.Cut(name, ":fence:"); found {
			locks[lock] = true
		}
	}
	return locks
}

func TestFencingKeysAreBoundedAndTokensStillIncrease(t *testing.T) {
	t.Parallel()
	forEachFencedMaster(t, func(m *fencedMaster) {
		now := time.Now().UnixMicro()
		decideOn(m.t, m.cluster, lockSwap("held", "token"))
		m.ask(redlock.Numbering{Key: []byte("held"), Token: []byte("token"), Number: now})
		m.draw("free", now+50)
		m.useOtherNames(now + 100)
		if got := m.remembered(); len(got) != codec.FenceQueueLength || got["free"] || !got["held"] {
			m.t.Errorf("got %d keys, free: %v, held: %v; want %d, with only the held lock's", len(got), got["free"], got["held"], codec.FenceQueueLength)
		}
		if a := m.draw("free", now+50); a.Given || a.Number < now+50 {
			m.t.Errorf("a forgotten name's last token again: got %+v, want it refused", a)
		}
		if a := m.draw("slow", now+100+codec.FenceQueueLength); !a.Given {
			m.t.Errorf("a token below only those of recent names: got %+v, want it issued", a)
		}
		if a := m.ask(redlock.Numbering{Key: []byte("held"), Token: []byte("token")}); !a.Given || a.Number != now {
			m.t.Errorf("the held lock: got %+v, want its token %d", a, now)
		}

		decideOn(m.t, m.cluster, unlockSwap("held", "token"))
		m.useOtherNames(now + 10_000)
		if m.remembered()["held"] {
			m.t.Error("the released lock still has a key")
		}
	})
}

// The floor may stand for tokens that a master issued after a slow resync read its sources.
func TestResyncNeverLowersTheFencingFloor(t *testing.T) {
	t.Parallel()
	master, _ := awaitOnlyMaster(t, openCluster(t, startServers(t, 1)...))
	const high = 1_797_536_548_834_283
	for _, floor := range []int64{5, high, high - 1} {
		if err := master.IO().SetFenceFloor(t.Context(), floor); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := master.IO().FenceFloor(t.Context()); got != high || err != nil {
		t.Errorf("got %d, %v; want %d", got, err, high)
	}
}

// A key's last token expires, and the clocks may have been set back since it was issued.
func TestTokenFarBelowTheLargestIsRefused(t *testing.T) {
	t.Parallel()
	forEachFencedMaster(t, func(m *fencedMaster) {
		now := time.Now().UnixMicro()
		ahead := now + (24 * time.Hour).Microseconds()
		m.draw("known", now)
		m.draw("ahead", ahead)
		if a := m.draw("idle", now+1); a.Given || a.Number != ahead {
			m.t.Errorf("a draw: got %+v, want it refused with the floor %d", a, ahead)
		}
		decideOn(m.t, m.cluster, lockSwap("held", "token"))
		if a := m.ask(redlock.Numbering{Key: []byte("held"), Token: []byte("token"), Number: now + 1}); a.Given || a.Number != ahead {
			m.t.Errorf("a held lock: got %+v, want it refused with the floor %d", a, ahead)
		}
		if a := m.draw("known", now+1); !a.Given {
			m.t.Errorf("a key whose last token is known: got %+v, want it issued", a)
		}
		if a := m.draw("overtaken", ahead-(900*time.Millisecond).Microseconds()); !a.Given {
			m.t.Errorf("a request that a later one has overtaken: got %+v, want it issued", a)
		}
	})
}
