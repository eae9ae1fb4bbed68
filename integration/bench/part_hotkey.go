package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/integration/internal/harness"
)

const (
	hotKeyCallers = 12
	hotKeyProxies = 3
	// hotKeyTrips is the least length of a measurement in round trips. A cycle can take dozens.
	hotKeyTrips = 250

	windowScript = `local n = redis.call('INCR', KEYS[1])
if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return n`
)

// hotKeyWorkload is a way in which all callers use one register key.
type hotKeyWorkload struct {
	name     string
	open     func(addrs []string, callers int) (locker, error)
	newLocks bool // each cycle locks a new name
}

func hotKeyWorkloads() []hotKeyWorkload {
	sharedCounter := func(key string) string { return key[:strings.LastIndex(key, ":")] + ":fence" }
	return []hotKeyWorkload{
		{"Redisson's lock", openHash, false},
		{"Rate limiter", openLimiter, false},
		{"Lock with a shared counter", openCounted(sharedCounter), true},
	}
}

// limiter is a client whose whole cycle is one call of windowScript.
type limiter struct {
	rueidis.Client
	count *rueidis.Lua
}

func openLimiter(addrs []string, _ int) (locker, error) {
	client, err := newRueidis(addrs[0], -1)
	return limiter{client, rueidis.NewLuaScript(windowScript)}, err
}

func (l limiter) Acquire(ctx context.Context, key string) (lock, error) {
	return lock{release: func(context.Context) error { return nil }}, l.count.Exec(ctx, l.Client, []string{key}, []string{lockMillis}).Error()
}

// contestant gives each caller its own client, and divides them among the servers.
func (w hotKeyWorkload) contestant(name string, at where, servers []string) contestant {
	return contestant{name: name, where: at, open: func(_ []string, callers int) (locker, error) {
		addrs := make([]string, callers)
		for i := range addrs {
			addrs[i] = servers[i%len(servers)]
		}
		return newProxies(addrs, func(addr string) (locker, error) { return w.open([]string{addr}, 1) })
	}}
}

// load has a denied caller pause for up to four round trips.
func (w hotKeyWorkload) load(roundTrip time.Duration) load {
	return load{w.name, func(l locker, caller int, prefix string, over *atomic.Bool) (o outcome) {
		var once atomic.Bool // a denial ends the cycle, so that latencies exclude the wait for a holder
		once.Store(true)
		for !over.Load() {
			key := prefix
			if w.newLocks {
				key += strconv.FormatUint(rand.Uint64(), 16)
			}
			o.cycle(l.(proxies).lockers[caller], key, 1+rand.N(4*roundTrip), 0, &once)
		}
		return o
	}}
}

// runHotKey compares one, two and three proxies with one Redis at the same distance.
func (b *bench) runHotKey() (s section, err error) {
	roundTrips := []time.Duration{500 * time.Microsecond, 16 * time.Millisecond}
	if b.smoke {
		roundTrips = roundTrips[:1]
	}
	for _, roundTrip := range roundTrips {
		if err := b.hotKeyAt(&s, roundTrip); err != nil {
			return s, err
		}
	}
	s.tables = []table{sideBySide(s.tables)}
	return s, nil
}

// sideBySide joins tables that have the same first column. The result counts as printed if the
// first table does.
func sideBySide(tables []table) table {
	joined := tables[0]
	for _, t := range tables[1:] {
		joined.head = append(joined.head, t.head[1:]...)
		for i, row := range t.rows {
			joined.rows[i] = append(joined.rows[i], row[1:]...)
		}
	}
	return joined
}

// hotKeyAt starts the servers for one distance, and adds its table to s.
func (b *bench) hotKeyAt(s *section, roundTrip time.Duration) error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // one for the line, one for the callers
	delayed := func(f *field, r *harness.Redis) (string, error) { return f.delayed(r, roundTrip) }
	f, err := b.startFieldVia(delayed, delayMasters)
	if err != nil {
		return err
	}
	defer f.close()
	for range hotKeyProxies - 1 {
		if err := f.addProxy(b.binary, b.flags); err != nil {
			return err
		}
	}
	one, err := delayed(f, f.one)
	if err != nil {
		return err
	}
	return b.measureHotKey(s, f, roundTrip, one, f.addrs(throughAll))
}

func (b *bench) measureHotKey(s *section, f *field, roundTrip time.Duration, one string, fronts []string) error {
	t := table{head: []string{"", fmt.Sprintf("%g ms: rate ÷ %s", micros(roundTrip)/1000, oneRedis), "p99, ms", "each proxy's share, %"}}
	all := *b
	all.only, all.seconds = "", max(b.seconds, hotKeyTrips*roundTrip)
	for _, w := range hotKeyWorkloads() {
		if !strings.Contains(w.name, b.only) {
			continue
		}
		contestants := []contestant{w.contestant("**"+w.name+"** on "+oneRedis, onOne, []string{one})}
		for n := 1; n <= len(fronts); n++ {
			contestants = append(contestants, w.contestant(proxyCount(n), throughAll, fronts[:n]))
		}
		results, err := all.contest(w.name, delayMasters, hotKeyCallers, f.entries(w.load(roundTrip), hotKeyCallers, contestants))
		if err != nil {
			return err
		}
		for n := range results {
			r := &results[n]
			t.rows = append(t.rows, []string{r.Contestant, times(r, &results[0], cyclesOf), slowest(r), proxyShares(r, n)})
		}
		s.Results = append(s.Results, results...)
	}
	s.tables = append(s.tables, b.print(t))
	return nil
}

func proxyCount(n int) string {
	if n == 1 {
		return "1 proxy"
	}
	return fmt.Sprint(n, " proxies")
}

// proxyShares returns the percentage of all rounds' cycles that each of n proxies served.
func proxyShares(r *result, n int) string {
	if n < 2 {
		return "–"
	}
	cycles, total := make([]int, n), 0
	for _, s := range r.Samples {
		for caller, count := range s.ByCaller {
			cycles[caller%n] += count
			total += count
		}
	}
	shares := make([]string, n)
	for i := range shares {
		shares[i] = fmt.Sprintf("%.0f", 100*float64(cycles[i])/float64(max(total, 1)))
	}
	return strings.Join(shares, " / ")
}
