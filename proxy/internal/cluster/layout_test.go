package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"redlock-proxy/proxy/internal/discovery"
)

func TestSpansCoverEverySlotAndKeyOnce(t *testing.T) {
	var all []discovery.Peer
	for i := range 50 {
		all = append(all, proxy(fmt.Sprint("host", i), []string{"", "", "joining"}[i%3]))
		m := nodeOf(all...).Map()
		covered, keys := 0, int64(0)
		for j := range m.shards {
			s := &m.shards[j]
			keys += Range{&m.shards, s}.Share(1001)
			for _, span := range m.shards.spansOf(s) {
				covered += span.end - span.start
				for slot := span.start; slot < span.end; slot++ {
					if owner := m.shards.owner(slot); owner != s {
						t.Fatalf("%d proxies: slot %d is listed for %s, but belongs to %s", i+1, slot, s.addr, owner.addr)
					}
				}
			}
		}
		if covered != slots || keys != 1001 {
			t.Errorf("%d proxies: got %d slots and %d keys, want %d and 1001", i+1, covered, keys, slots)
		}
	}
}

func TestCollidingAnchorsGetDifferentSlots(t *testing.T) {
	l := nodeOf(proxy("{x}a"), proxy("{x}b", "joining")).Map().shards
	if spans := l.spansOf(&l[1]); len(spans) != 1 || l[0].anchor == l[1].anchor {
		t.Errorf("got the anchors %d and %d, and the spans %v", l[0].anchor, l[1].anchor, spans)
	}
}

// rollout returns the map at each heartbeat, while new proxies replace two old ones one at a time.
func rollout(hosts []int, heartbeatsPerProxy int) (maps []layout) {
	peers := []discovery.Peer{proxy(fmt.Sprint("host", hosts[0])), proxy(fmt.Sprint("host", hosts[1]))}
	for _, host := range hosts[2:] {
		peers = append(peers, proxy(fmt.Sprint("host", host), "joining"))
		for range heartbeatsPerProxy {
			maps = append(maps, nodeOf(peers...).Map().shards)
			for i := range peers {
				peers[i].Seq++
			}
		}
		peers = peers[1:]
	}
	return maps
}

// Redisson must find each node that it knows at the first slot of any of that node's spans, and no
// such node may be without slots at any step of the update.
func TestRolloutMakesOnlyChangesThatRedissonCanApply(t *testing.T) {
	const pollInterval = 20 // heartbeats
	random := rand.New(rand.NewPCG(1, 2))
	for _, heartbeatsPerProxy := range []int{startSpread, 22, 60} {
		for _, hosts := range [][]int{{1, 2, 3, 4, 5, 6}, {6, 5, 4, 3, 2, 1}, random.Perm(9), random.Perm(9)} {
			maps := rollout(hosts, heartbeatsPerProxy)
			for i := pollInterval; i < len(maps); i++ {
				if problem := confusesRedisson(maps[i-pollInterval], maps[i]); problem != "" {
					t.Fatalf("hosts %v, one per %d heartbeats, at heartbeat %d: %s", hosts, heartbeatsPerProxy, i, problem)
				}
			}
		}
	}
}

func confusesRedisson(before, after layout) (problem string) {
	isIn := func(l layout, addr string) bool {
		return slices.ContainsFunc(l, func(s shard) bool { return s.addr == addr })
	}
	for i := range before {
		known := &before[i]
		if !isIn(after, known.addr) {
			continue
		}
		keepsASlot := false
		for _, span := range before.spansOf(known) {
			if heir := after.owner(span.start).addr; !isIn(before, heir) {
				return fmt.Sprintf("the unknown %s takes slot %d of %s", heir, span.start, known.addr)
			}
			for slot := span.start; slot < span.end && !keepsASlot; slot++ {
				keepsASlot = after.owner(slot).addr == known.addr
			}
		}
		if !keepsASlot {
			return known.addr + " keeps none of its slots"
		}
	}
	return ""
}
