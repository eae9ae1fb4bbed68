package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/integration/internal/harness"
)

const (
	patternRoundTrip = 4 * time.Millisecond
	sidecars         = 12
	locksInGroup     = 4000
	locksListed      = 5000
	keysInOneLock    = 900
	largeValueBytes  = 8_000_000

	countInEach = `for _, key in ipairs(KEYS) do redis.call('hincrby', key, 'n', 1) end return 1`
	lockEach    = `for _, key in ipairs(KEYS) do if redis.call('exists', key) == 1 then return 0 end end
for _, key in ipairs(KEYS) do redis.call('set', key, ARGV[1], 'px', 60000) end return 1`
	unlockEach = `for _, key in ipairs(KEYS) do if redis.call('get', key) == ARGV[1] then redis.call('del', key) end end return 1`
)

// pattern is a use of the proxy that has a cost of its own.
type pattern struct {
	name             string
	callers, proxies int
	roundTrip        time.Duration // added to that of the masters and of the single Redis
	open             func(addrs []string, callers int) (locker, error)
	load             load
	prepare          func(addr string) error // may be nil
}

func patterns() []pattern {
	hot := hotKeyWorkloads()[0]
	fillGroup, fillDatabase := fillLocks("{group}", locksInGroup), fillLocks("order:", locksListed)
	return []pattern{
		{name: "`GET`, `INCR`, `EXPIRE` and `TTL` of a counter", callers: 1, roundTrip: patternRoundTrip, open: openCommands(useCounter), load: oneKey},
		{name: "Scripts on two untagged keys, 20 callers on one connection", callers: 20, roundTrip: patternRoundTrip, open: openCommands(countTwice), load: oneKey},
		{name: "Redisson's lock, one name on 12 proxies", callers: sidecars, proxies: sidecars, roundTrip: patternRoundTrip, load: hot.load(patternRoundTrip),
			open: func(addrs []string, callers int) (locker, error) {
				return hot.contestant("", throughAll, addrs).open(nil, callers)
			}},
		{name: "Redisson's lock beside 4,000 others under one hash tag", callers: 1, open: openAwaitedHash, load: load{"tagged keys", callTagged}, prepare: fillGroup},
		{name: "`SET NX`, `EXISTS` and `DEL` of 8 MB, 4 callers", callers: 4, open: openCommands(storeResult(strings.Repeat("x", largeValueBytes))), load: distinctKeys},
		{name: "`KEYS order:7?` among 5,000 of Redisson's locks", callers: 1, open: openCommands(send("KEYS", "order:7?")), load: oneKey, prepare: fillDatabase},
		{name: "`KEYS *:7?` among 5,000 of Redisson's locks", callers: 1, open: openCommands(send("KEYS", "*:7?")), load: oneKey, prepare: fillDatabase},
		{name: "`DBSIZE` and `RANDOMKEY` among 5,000 of Redisson's locks", callers: 1, open: openCommands(countAndPick), load: oneKey, prepare: fillDatabase},
		{name: "`SCAN` of 4,000 locks under one hash tag", callers: 1, open: openCommands(scanAll), load: oneKey, prepare: fillGroup},
		{name: "Scripts that lock and release 900 keys, 2 callers", callers: 2, open: openCommands(lockMany), load: distinctKeys},
	}
}

// commandClient has all callers on one connection. Its whole cycle is one call of run.
type commandClient struct {
	rueidis.Client
	run func(ctx context.Context, c rueidis.Client, key string) error
}

func openCommands(run func(context.Context, rueidis.Client, string) error) func([]string, int) (locker, error) {
	return func(addrs []string, _ int) (locker, error) {
		client, err := newRueidis(addrs[0], -1)
		return commandClient{client, run}, err
	}
}

func (c commandClient) Acquire(ctx context.Context, key string) (lock, error) {
	return lock{release: func(context.Context) error { return nil }}, c.run(ctx, c.Client, key)
}

// inTurn sends each command after the reply to the one before.
func inTurn(ctx context.Context, c rueidis.Client, commands ...[]string) error {
	for _, args := range commands {
		if err := c.Do(ctx, c.B().Arbitrary(args[0]).Args(args[1:]...).Build()).Error(); err != nil && !rueidis.IsRedisNil(err) {
			return err
		}
	}
	return nil
}

func useCounter(ctx context.Context, c rueidis.Client, key string) error {
	return inTurn(ctx, c, []string{"GET", key}, []string{"INCR", key}, []string{"EXPIRE", key, "600"}, []string{"TTL", key})
}

func countTwice(ctx context.Context, c rueidis.Client, key string) error {
	return inTurn(ctx, c, []string{"EVAL", countInEach, "2", "all", key})
}

func storeResult(value string) func(context.Context, rueidis.Client, string) error {
	return func(ctx context.Context, c rueidis.Client, key string) error {
		return inTurn(ctx, c, []string{"SET", key, value, "NX", "EX", "60"}, []string{"EXISTS", key}, []string{"DEL", key})
	}
}

// lockMany takes a lock whose reply is often late on a busy proxy, so that its keys are renewed.
func lockMany(ctx context.Context, c rueidis.Client, key string) error {
	args := []string{strconv.Itoa(keysInOneLock)}
	for i := range keysInOneLock {
		args = append(args, key+":"+strconv.Itoa(i))
	}
	args = append(args, newToken())
	return inTurn(ctx, c, append([]string{"EVAL", lockEach}, args...), append([]string{"EVAL", unlockEach}, args...))
}

func send(args ...string) func(context.Context, rueidis.Client, string) error {
	return func(ctx context.Context, c rueidis.Client, _ string) error { return inTurn(ctx, c, args) }
}

func countAndPick(ctx context.Context, c rueidis.Client, _ string) error {
	return inTurn(ctx, c, []string{"DBSIZE"}, []string{"RANDOMKEY"})
}

func scanAll(ctx context.Context, c rueidis.Client, _ string) error {
	for cursor := uint64(0); ; {
		page, err := c.Do(ctx, c.B().Scan().Cursor(cursor).Count(1000).Build()).AsScanEntry()
		if cursor = page.Cursor; err != nil || cursor == 0 {
			return err
		}
	}
}

func callTagged(l locker, caller int, prefix string, over *atomic.Bool) outcome {
	return callOne(l, caller, "{group}"+prefix, over)
}

// fillLocks returns a function that takes n of Redisson's locks, whose names begin with prefix.
func fillLocks(prefix string, n int) func(addr string) error {
	return func(addr string) error { return takeLocks(addr, prefix, n) }
}

func takeLocks(addr, prefix string, n int) error {
	c, err := newRueidis(addr, -1)
	if err != nil {
		return err
	}
	defer c.Close()
	var locks rueidis.Commands
	for i := range n {
		locks = append(locks, c.B().Eval().Script(redissonLock).Numkeys(1).Key(prefix+strconv.Itoa(i)).Arg("600000", newToken()).Build())
	}
	for batch := range slices.Chunk(locks, 200) {
		for _, reply := range c.DoMulti(context.Background(), batch...) {
			if err := reply.Error(); !rueidis.IsRedisNil(err) {
				return fmt.Errorf("a lock was not granted: %v", err)
			}
		}
	}
	return nil
}

// runPatterns compares the current build with a release and with one Redis, each pattern on
// servers of its own.
func (b *bench) runPatterns() (s section, err error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3)) // one for the line of each variant, one for the callers
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	s.tables = []table{patternTable(variants[0].name)}
	for _, p := range patterns() {
		if strings.Contains(p.name, b.only) {
			if err := b.measurePattern(&s, p, variants[:2]); err != nil {
				return s, fmt.Errorf("%s: %w", p.name, err)
			}
		}
	}
	return s, nil
}

// patternColumnsInManual is the number of leading columns that the manual shows. The others have
// absolute rates, or concern another release.
const patternColumnsInManual = 3

func patternTable(release string) table {
	return table{head: []string{"", "÷ " + oneRedis, "peak memory of a proxy, MB", "cycles/s", "÷ " + release, "peak memory of " + release + ", MB"}}
}

func (b *bench) measurePattern(s *section, p pattern, variants []*variant) (err error) {
	var entries []entry
	for _, v := range variants {
		if err := b.startFor(p, v); err != nil {
			return err
		}
		defer v.field.close()
		entries = append(entries, v.field.entries(p.load, p.callers, []contestant{{name: v.name, where: throughAll, open: p.open}})...)
	}
	entries[0] = entries[0].countingCollapse()
	f := variants[1].field
	one, err := p.reach(f, f.one)
	if err != nil {
		return err
	}
	direct := contestant{name: oneRedis, where: onOne, open: func(_ []string, callers int) (locker, error) { return p.open([]string{one}, callers) }}
	entries = append(entries, f.entries(p.load, p.callers, []contestant{direct})...)
	for _, addr := range []string{variants[0].field.front, f.front, one} {
		if p.prepare != nil && err == nil {
			err = p.prepare(addr)
		}
	}
	if err != nil {
		return err
	}
	all := *b
	all.only = ""
	results, err := all.contest(p.name, baselineMasters, p.callers, entries)
	if err != nil {
		return err
	}
	release, current := &results[0], &results[1]
	s.Results = append(s.Results, results...)
	s.tables[0].rows = append(s.tables[0].rows, []string{
		p.name, fmt.Sprintf("%.2g×", ratio(current, &results[2], cyclesOf)), peakMemory(f.proxy),
		perSecond(current), times(current, release, cyclesOf), peakMemory(variants[0].field.proxy),
	})
	return nil
}

// countingCollapse counts a round in which every cycle fails as one error, and goes on.
func (e entry) countingCollapse() entry {
	return entry{e.name, func(length time.Duration) (sample, error) {
		s, err := e.sample(length)
		if errors.Is(err, errAllFailed) {
			return sample{Failed: 1, Failure: err.Error()}, nil
		}
		return s, err
	}}
}

// reach returns the address of a server at the pattern's distance.
func (p pattern) reach(f *field, r *harness.Redis) (string, error) {
	if p.roundTrip == 0 {
		return r.Addr(), nil
	}
	return f.delayed(r, p.roundTrip)
}

// startFor starts a variant's masters, and as many proxies as a pattern needs.
func (b *bench) startFor(p pattern, v *variant) (err error) {
	setup := *b
	setup.binary, setup.other = v.binary, ""
	if v.field, err = setup.startFieldVia(p.reach, baselineMasters); err != nil {
		return err
	}
	for range p.proxies - 1 {
		if err := v.field.addProxy(v.binary, b.flags); err != nil {
			v.field.close()
			return err
		}
	}
	return nil
}

func peakMemory(p *harness.Proxy) string {
	_, bytes, err := p.Memory()
	if err != nil {
		return "–"
	}
	return strconv.Itoa(int(bytes >> 20))
}
