//go:build linux

// Package caller is the clients: they acquire, hold, extend, read and release
// locks, hang up and delete, and write down what they were told.
package caller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// DefaultTTL is what the proxies have to give a lock that is taken without one.
const DefaultTTL = 2 * time.Second

// LongestTTL is the longest that a caller asks for.
const LongestTTL = 3 * time.Second

// Crew is all callers.
type Crew struct {
	// Strict makes a [Paced] load also require linearizable histories, and that every key can be decided.
	Strict bool

	Ledger    *ledger.Ledger
	Proxies   []string // addresses
	Direct    bool     // those are plain Redis servers
	Seed      uint64
	OpTimeout time.Duration // of the proxies
	Slack     time.Duration // for which the proxies pad a TTL
	SlowOnly  bool          // the faults must not fail commands with long TTLs
	Only      string        // the workload to run; empty for all
	// AnyLoss says that the proxies have [DefaultTTL], and that only short locks may be used,
	// because a delayed restart waits for the longest.
	AnyLoss bool
	// Copied reports whether a master was sent a copy of a lock after some time.
	Copied func(key, token string, after time.Time) bool
	Faults atomic.Bool // they have begun

	// FullWindow reports whether a proxy held a command behind a full window of batches, on slow disks.
	FullWindow func(proxy int, key string, sent time.Time) bool

	callers, mixedKeys atomic.Int64
	lockHistories      sync.Map // []linear.Op by key

	mu       sync.Mutex
	replies  map[string]map[string]int // by command, by kind of reply
	checked  map[string]int
	counters []*counters
}

// The workloads besides the groups. Each name is the prefix of its keys.
const (
	Locks        = "lock"
	Mixed        = "mixed"
	Transactions = "transaction"
	Contention   = "contention"
)

// group is callers of the same kind on the same keys.
type group struct {
	prefix        string
	keys, callers int
	live          func(*caller, context.Context)
}

// groups are the kinds of callers. How often a token is used decides what a
// caller may do: see each.
var groups = []group{
	{"unique", 5, 12, (*caller).unique},
	{"deleted", 1, 3, (*caller).deleting},
	{"retried", 1, 3, (*caller).retrying},
	{"short", 16, 4, (*caller).shortConstant},
	{"long", 16, 4, (*caller).longConstant},
	{"process", 16, 4, (*caller).perProcess},
	{"renewed", 1, 3, (*caller).renewing},
}

// caller is one client.
type caller struct {
	*line
	rand   *rand.Rand
	prefix string
	keys   int
	number int
	tokens int
}

// Run lets everybody work until the context ends.
func (c *Crew) Run(ctx context.Context) {
	var wg sync.WaitGroup
	start := func(workload string, run func(context.Context)) {
		if c.Only == "" || c.Only == workload {
			wg.Go(func() { run(ctx) })
		}
	}
	if c.SlowOnly {
		start(owned, c.runOwned)
	}
	if c.Only == Large && !c.AnyLoss {
		start(Large, c.runLarge)
	}
	if !c.AnyLoss {
		start(Locks, c.runHistories)
		start(Transactions, c.runTransactions)
		for range mixedAtOnce {
			start(Mixed, func(ctx context.Context) { c.runMixed(ctx, Mixed) })
		}
	}
	for _, g := range groups {
		start(g.prefix, func(ctx context.Context) {
			together(c.newCallers(g.prefix, g.callers), func(_ int, caller *caller) {
				caller.keys = g.keys
				for ctx.Err() == nil {
					g.live(caller, ctx)
				}
			})
		})
	}
	wg.Wait()
}

func (c *Crew) newCallers(prefix string, n int) []*caller {
	all := make([]*caller, n)
	for i := range all {
		id := c.callers.Add(1)
		all[i] = &caller{rand: rand.New(rand.NewPCG(c.Seed, uint64(1000+id))), prefix: prefix, number: i}
		all[i].line = &line{crew: c, name: fmt.Sprintf("%s#%d", prefix, id), conns: make([]*connection, len(c.Proxies))}
	}
	return all
}

// together runs callers concurrently, and then closes their connections.
func together(callers []*caller, run func(i int, c *caller)) {
	var wg sync.WaitGroup
	for i, c := range callers {
		wg.Go(func() { run(i, c) })
	}
	wg.Wait()
	closeAll(callers)
}

func closeAll(callers []*caller) {
	for _, c := range callers {
		c.close()
	}
}

func (c *Crew) count(command, what string) {
	if !strings.HasPrefix(what, "-") && !strings.HasPrefix(what, "lost") && !strings.HasPrefix(what, "not sent") && !strings.HasPrefix(what, "hung up") {
		what = "answered"
	}
	word := strings.TrimSuffix(strings.Fields(what)[0], ":")
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.replies == nil {
		c.replies = make(map[string]map[string]int)
	}
	if c.replies[command] == nil {
		c.replies[command] = make(map[string]int)
	}
	c.replies[command][word]++
}

// Replies are how many replies of which kind each command got: "answered", the
// code of an error, "lost", "not sent" or "hung up".
func (c *Crew) Replies() map[string]map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replies
}

// Checked returns how often each check ran.
func (c *Crew) Checked() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.checked
}

// disturbed reports whether a master may have been slow or silent during a command. A proxy
// stops waiting for a master, and retries a grant, after its slack.
func (c *Crew) disturbed(r reply) bool { return c.Faults.Load() || r.arrived-r.sent >= c.Slack }

func (c *Crew) tally(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checked == nil {
		c.checked = make(map[string]int)
	}
	c.checked[what]++
}

// token is one that nobody has used before.
func (c *caller) token() string {
	c.tokens++
	return fmt.Sprintf("%s/%d", c.name, c.tokens)
}

func (c *caller) key() string { return fmt.Sprintf("%s:%d", c.prefix, c.rand.IntN(c.keys)) }

func (c *caller) proxy() int { return c.rand.IntN(len(c.crew.Proxies)) }

func (c *caller) ttl() time.Duration {
	return between(c.rand, 200*time.Millisecond, LongestTTL)
}

func (c *caller) chance(percent int) bool { return c.rand.IntN(100) < percent }

func (c *caller) sleep(from, to time.Duration) { time.Sleep(between(c.rand, from, to)) }

func between(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(to-from)+1))
}
