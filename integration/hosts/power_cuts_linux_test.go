package hosts

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
	"redlock-proxy/internal/testenv"
)

// outage describes a kind of power cut.
type outage struct {
	masters    int  // how many lose power
	torn       bool // whether a part of the unsynced bytes survives
	proxiesDie bool
}

func allOutages() []outage {
	var all []outage
	for _, masters := range []int{3, 2} {
		for _, torn := range []bool{false, true} {
			all = append(all, outage{masters, torn, false}, outage{masters, torn, true})
		}
	}
	return all
}

func (o outage) String() string {
	tails, proxies := "dropped", "survive"
	if o.torn {
		tails = "torn"
	}
	if o.proxiesDie {
		proxies = "die"
	}
	return fmt.Sprintf("%d masters, %s tails, proxies %s", o.masters, tails, proxies)
}

// strike cuts the power during a write. The victims then boot in random order.
func (o outage) strike(t *testing.T, c *cluster, random *rand.Rand) {
	t.Helper()
	masters := shuffled(c.masters, random)[:o.masters]
	var proxies []*proxy
	if o.proxiesDie {
		proxies = c.proxies
	}
	remains := droppedTail
	if o.torn {
		// Timing decides how many tails are torn, so they must not draw from the schedule's generator.
		remains = tornTail(rand.New(rand.NewPCG(random.Uint64(), 0)))
	}
	suspendInWrite(t, masters, 1, anyCommand)
	cutPower(t, masters, proxies, remains)

	var boots []func(*testing.T)
	for _, m := range masters {
		boots = append(boots, m.boot)
	}
	for _, p := range proxies {
		boots = append(boots, p.boot)
	}
	for _, boot := range shuffled(boots, random) {
		pauseUpTo(200*time.Millisecond, random)
		boot(t)
	}
}

func shuffled[T any](items []T, random *rand.Rand) []T {
	items = slices.Clone(items)
	random.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}

func pauseUpTo(limit time.Duration, random *rand.Rand) {
	time.Sleep(time.Duration(random.Int64N(int64(limit))))
}

// The seed chooses the victims, the pauses and the order of the boots. It does not fix the traffic.
func TestPowerCutsLoseNoLock(t *testing.T) {
	tier.Set(t, tier.Power)
	const cuts = 2
	onRedis7And8(t, func(t *testing.T, server string) {
		for _, o := range allOutages() {
			t.Run(o.String(), func(t *testing.T) {
				random := testenv.Rand(t)
				s := startScene(t, server)
				for range cuts {
					pauseUpTo(500*time.Millisecond, random)
					o.strike(t, s.cluster, random)
					s.wantRecovery(t)
				}
				t.Logf("%d power cuts; %s", cuts, s.ledger)
			})
		}
	})
}

// This is the control of TestPowerCutsLoseNoLock. The proxies die too, so that none can notice
// that the masters have lost acknowledged writes.
func TestLedgerFindsADiskThatIgnoresFsync(t *testing.T) {
	tier.Set(t, tier.Power)
	onRedis7And8(t, func(t *testing.T, server string) {
		s := startScene(t, server)
		must(t, s.disk.IgnoreFsync())
		s.traffic.awaitProgress(t)
		outage{masters: 3, proxiesDie: true}.strike(t, s.cluster, testenv.Rand(t))
		s.traffic.awaitProgress(t)

		lost, _ := s.ledger.challenge(t, s.proxies[0])
		for _, kind := range []*lockKind{stringLock, hashLock, consensusLock} {
			if !slices.ContainsFunc(lost, func(l lock) bool { return l.kind == kind }) {
				t.Errorf("the ledger reports no lost lock with the prefix %q", kind.prefix)
			}
		}
		regressions := strings.Join(s.ledger.regressions(), "; ")
		if !strings.Contains(regressions, "counter went from") {
			t.Error("the ledger reports no falling counter")
		}
		t.Logf("%s; %d locks were lost; %s", s.ledger, len(lost), regressions)
	})
}
