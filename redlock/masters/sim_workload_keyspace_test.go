package masters

import (
	"bytes"
	"fmt"
	"strconv"
	"testing"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters/internal/replica"
)

// This file has the workloads that share keys between Redlock and the register.

// TestSimulationOfKeyspace checks that Redlock and the register act as one store.
func TestSimulationOfKeyspace(t *testing.T) {
	for name, workload := range map[string]func(*episode){"lock": lockWorkload, "pair": pairWorkload, "lease": leaseWorkload, "counter": counterWorkload, "exchange": exchangeWorkload, "transfer": transferWorkload} {
		for network, faults := range map[string]func(*keyspaceSim){"calm": nil, "delays": (*keyspaceSim).delays, "outages": (*keyspaceSim).outages, "losses": (*keyspaceSim).losses} {
			t.Run(name+"/"+network, func(t *testing.T) { checkSeeds(t, *simKeyspace, keyspaceRaces(workload, faults)) })
		}
		t.Run(name+"/master down", func(t *testing.T) {
			checkSeeds(t, *simKeyspace, func(seed uint64, off rules.Off) *sim {
				s := startRaces(seed, off, workload, nil)
				s.masters[seed%3].vanish()
				return s.finish(s.cfg.length + s.calmDown())
			})
		})
	}
}

// lockWorkload locks with a constant token, unless tokens must be unique, while a script adopts the key.
func lockWorkload(e *episode) { e.contend(func(s redlock.Swap) redlock.Swap { return s }) }

// pairWorkload is lockWorkload for a lock on two keys, of which the script adopts one.
func pairWorkload(e *episode) {
	e.contend(e.onPair)
	e.verify = func() { e.checkFree(e.key); e.checkFree(e.key + "b") }
}

func (e *episode) onPair(s redlock.Swap) redlock.Swap {
	s.Other.Effect = redlock.Learn
	s.And = []redlock.Part{{Key: []byte(e.key + "b"), Token: s.Token, HasToken: s.HasToken, Absent: s.Absent, Mine: s.Mine}}
	return s
}

func (e *episode) contend(widen func(redlock.Swap) redlock.Swap) {
	held := false
	release := func(token string, next func()) {
		held = false
		e.swap("release", widen(unlockSwap(e.key, token)), func(out redlock.Outcome, ok bool) {
			if ok && !out.Applied {
				e.fault("%s: the holder's release answered 0", e.key)
			}
			next()
		})
	}
	e.clients(3, 4, func(next func()) {
		token := "1"
		if e.cfg.unique {
			token = e.freshToken()
		}
		e.swap("acquire", widen(lockSwap(e.key, token)), func(out redlock.Outcome, ok bool) {
			switch {
			case !ok || !out.Applied:
				next()
			case held:
				e.fault("%s has two holders", e.key)
			default:
				held = true
				e.AfterFunc(e.between(0, 2), func() { release(token, next) })
			}
		})
	})
	e.AfterFunc(e.between(0, 4), func() { e.script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) {}) })
	e.verify = func() { e.checkFree(e.key) }
}

func (e *episode) checkFree(key string) {
	e.swap("GET", redlock.Swap{Key: []byte(key), Shows: true}, func(out redlock.Outcome, ok bool) {
		switch value := string(out.State.Value); {
		case !ok || value == "" || e.refused > 0 || e.leftByError(value):
		case e.acquiredAfterRelease(value) || e.grantedAfterRelease(key, out.State.ID):
			e.expectFailure(expected.LateAcquire, key)
		case e.adoptedLeftover(key):
			e.expectFailure(expected.AdoptedLeftover, key)
		default:
			e.fault("%s is locked without a holder", key)
		}
	})
}

// keyLife follows the writes of a key, to tell its expiry from a loss.
type keyLife struct {
	written time.Duration // when the last acknowledged write was sent
	expiry  time.Duration // the earliest possible one; 0 if the key has no TTL
}

func (l *keyLife) noteWrite(sent time.Duration) { l.written = max(l.written, sent) }

// noteTTL follows a command that sets a TTL, which is the same for all commands on a key.
// Without ok, its outcome is unknown.
func (l *keyLife) noteTTL(sent time.Duration, ttl int64, ok, applied bool) {
	if ok && applied || !ok && l.expiry == 0 {
		l.expiry = max(l.expiry, visibleUntil(sent, ttl))
	}
}

func (l *keyLife) mayHaveExpired(now time.Duration) bool { return l.expiry != 0 && now >= l.expiry }

// counterWorkload races SETNX with INCR. Each SETNX has its own multiple of 100.
func counterWorkload(e *episode) {
	counts, created, bases := map[int64]bool{}, map[int]bool{}, 0
	var life keyLife
	incr := func(next func()) {
		sent := e.now
		e.script([]string{"INCR " + e.key}, func(r []keyspace.Reply, ok bool) {
			if ok {
				if counts[r[0].Int%100] {
					e.fault("%s: INCR repeated a count with %d", e.key, r[0].Int)
				}
				counts[r[0].Int%100] = true
				life.noteWrite(sent)
			}
			next()
		})
	}
	e.clients(1, 2, incr)
	e.clients(3, 1, func(next func()) {
		bases++
		base, sent, swap := bases, e.now, lockSwap(e.key, strconv.Itoa(100*bases))
		e.swap("SETNX", swap, func(out redlock.Outcome, ok bool) {
			life.noteTTL(sent, swap.Absent.TTL, ok, out.Applied)
			if ok {
				if created[base] = out.Applied; !out.Applied {
					e.end.kill(strconv.Itoa(100 * base))
				}
			}
			incr(next)
		})
	})
	e.verify = func() {
		e.get(e.key, func(value string) {
			n, _ := strconv.Atoi(value)
			if value == "" && life.mayHaveExpired(e.now) {
				return // INCR keeps the TTL of SETNX
			}
			valid := (n%100 >= len(counts) || e.waitedOut(life.written)) && n%100 <= len(counts)+e.unknown
			for base, won := range created {
				why, excused := e.end.excused[strconv.Itoa(100*base)]
				if !won && base == n/100 && excused && why == excuseRevived && e.end.resynced[e.key] {
					e.excuse(excuseRevived, e.key)
					continue
				}
				valid = valid && won == (base == n/100)
			}
			if !valid {
				e.fault("%s is %d after SETNX %v, %d INCRs and %d errors", e.key, n, created, len(counts), e.unknown)
			}
		})
	}
}

// exchangeWorkload stores unique values with SETNX and GETSET, and takes them with GETSET and GETDEL.
func exchangeWorkload(e *episode) {
	stored, taken, values := map[string]bool{}, map[string]int{}, 0
	revived := map[string]int{} // of taken
	var life keyLife
	e.clients(3, 3, func(next func()) {
		values++
		value := fmt.Sprint(e.key, ":", values)
		what, swap := "SETNX", lockSwap(e.key, value)
		switch e.rand.IntN(3) {
		case 0:
			what, swap.Other, swap.Shows = "GETSET", swap.Absent, true
		case 1:
			what, swap = "GETDEL", redlock.Swap{Key: swap.Key, Other: redlock.Leaf{Effect: redlock.Delete}, Shows: true}
		}
		sent := e.now
		e.swap(what+" "+value, swap, func(out redlock.Outcome, ok bool) {
			if what != "GETDEL" {
				life.noteTTL(sent, swap.Absent.TTL, ok, out.Applied)
			}
			if ok {
				if stored[value] = out.Applied && what != "GETDEL"; swap.Shows {
					taken[string(out.State.Value)]++
					if e.isRevivedAttempt(e.key, out.State.ID) {
						revived[string(out.State.Value)]++
					}
				} else if !out.Applied {
					e.end.kill(value)
				}
			}
			next()
		})
	})
	e.verify = func() {
		e.get(e.key, func(last string) {
			taken[last]++
			lost := 0
			for i := range values {
				value := fmt.Sprint(e.key, ":", i+1)
				switch was, known := stored[value]; {
				case taken[value] == 1 && known && !was && e.revivedAfterLoss(value):
					e.excuse(excuseRevived, e.key)
				case taken[value] == 2 && was && revived[value] == 1:
					e.expectFailure(expected.RevivedAttempt, e.key)
				case taken[value] > 1, taken[value] > 0 && known && !was:
					e.fault("%s: %s was handed out %d times (stored: %v)", e.key, value, taken[value], was)
				case taken[value] == 0 && was:
					lost++
				}
			}
			if last == "" && life.mayHaveExpired(e.now) {
				lost--
			}
			if lost > e.unknown {
				e.fault("%s lost values: stored %v, handed out %v", e.key, stored, taken)
			}
		})
	}
}

// revivedAfterLoss reports whether a resync has copied a dead value to a master that had lost data.
func (e *episode) revivedAfterLoss(value string) bool {
	why, excused := e.end.excused[value]
	return excused && why == excuseRevived
}

// bank is three accounts in different groups. Their sum is a multiple of 1000.
type bank struct {
	*episode
	accounts []*account
	deposits int
}

type account struct {
	keyLife
	name        string
	least, most int // the balance, depending on the commands that were not acknowledged
}

// booking adds an amount to an account.
type booking struct {
	*account
	amount int
}

func (n booking) send() (command string) {
	n.least, n.most = n.least+min(n.amount, 0), n.most+max(n.amount, 0)
	return fmt.Sprint("INCRBY ", n.name, " ", n.amount)
}

func (n booking) acknowledge(sent time.Duration) {
	n.least, n.most = n.least+max(n.amount, 0), n.most+min(n.amount, 0)
	n.noteWrite(sent)
}

// transferWorkload moves amounts between groups, beside readers and deposits to one group.
func transferWorkload(e *episode) {
	first := &account{name: e.key, most: 1000}
	b := &bank{episode: e, accounts: []*account{first, {name: fmt.Sprint("a", len(e.episodes))}, {name: fmt.Sprintf("{z%d}z", len(e.episodes))}}}
	open, sent := lockSwap(e.key, "1000"), e.now
	open.Absent.TTL = hourMillis // only a long delayed restart outlasts the account
	e.swap("SETNX", open, func(out redlock.Outcome, ok bool) {
		if first.noteTTL(sent, hourMillis, ok, out.Applied); ok && out.Applied {
			booking{first, 1000}.acknowledge(sent)
			b.deposits++
		}
	})
	e.clients(2, 2, func(next func()) {
		order := e.rand.Perm(3)
		b.deposit(next, booking{b.accounts[order[0]], -7}, booking{b.accounts[order[1]], 1007})
	})
	e.clients(1, 3, func(next func()) { b.deposit(next, booking{b.accounts[e.rand.IntN(3)], 1000}) })
	e.clients(1, 3, b.audit)
	e.verify = func() { b.audit(func() {}) }
}

func (b *bank) deposit(next func(), entries ...booking) {
	sent, commands := b.now, make([]string, len(entries))
	for i, n := range entries {
		commands[i] = n.send()
	}
	b.script(commands, func(_ []keyspace.Reply, ok bool) {
		if ok {
			b.deposits++
			for _, n := range entries {
				n.acknowledge(sent)
			}
		}
		next()
	})
}

// audit reads all accounts, and sets the TTLs of some.
func (b *bank) audit(next func()) {
	before, sent, expiring := b.deposits, b.now, b.accounts[:b.rand.IntN(4)]
	commands := []string{"GET " + b.accounts[0].name, "GET " + b.accounts[1].name, "GET " + b.accounts[2].name}
	for _, a := range expiring {
		commands = append(commands, "EXPIRE "+a.name+" 3600")
	}
	b.script(commands, func(replies []keyspace.Reply, ok bool) {
		if ok {
			b.checkBalances(replies, before)
		}
		for i, a := range expiring {
			a.noteTTL(sent, hourMillis, ok, ok && replies[len(b.accounts)+i].Int == 1)
		}
		next()
	})
}

// checkBalances checks the sum. The final audit also checks each account that has not expired.
func (b *bank) checkBalances(replies []keyspace.Reply, before int) {
	sum, complete := 0, true
	for i, a := range b.accounts {
		n, _ := strconv.Atoi(string(replies[i].Text))
		switch sum += n; {
		case len(replies[i].Text) == 0 && a.mayHaveExpired(b.now), b.waitedOut(a.written):
			complete = false
		case b.verifying && (n < a.least || n > a.most):
			b.fault("%s has %d, want %d to %d", a.name, n, a.least, a.most)
		}
	}
	if complete && (sum%1000 != 0 || sum/1000 < before) || sum/1000 > b.deposits+b.unknown+b.pending {
		b.fault("%s: the sum is %d after %d to %d deposits and %d errors", b.key, sum, before, b.deposits, b.unknown)
	}
}

// upgradeWorkload creates tagged counters throughout an upgrade. Afterwards Redlock must see each.
func upgradeWorkload(e *episode) {
	var created []string
	sent := map[string]time.Duration{}
	for i := range 24 {
		key := fmt.Sprintf("{u%d}%d", i%4, i)
		e.AfterFunc(e.stretched(0, 3000), func() {
			sent[key] = e.now
			e.script([]string{"INCR " + key}, func(_ []keyspace.Reply, ok bool) {
				if ok {
					created, e.end.counters[key] = append(created, key), sent[key]
				}
			})
		})
	}
	e.verify = func() {
		if e.on(0).via.register.Stage() != stage.Unified {
			e.fault("the upgrade has not finished")
			return
		}
		for _, key := range created {
			e.get(key, func(value string) {
				switch {
				case value == "1", value == "" && e.waitedOut(sent[key]):
				case value == "" && e.end.untraced[key]:
					e.expectFailure(expected.ForgottenCounter, key)
				default:
					e.fault("%s is %q after the upgrade", key, value)
				}
			})
		}
	}
}

// addHour adds an hour to the TTL of each key in one script.
func (e *episode) addHour(names []string, then func(ok bool)) {
	p, done := e.request("add an hour", then)
	t := scriptTask("PTTL "+names[0], "PTTL "+names[1])
	t.Run = func(keys *keyspace.Keys) any {
		do := func(command string) int64 { return keys.Do(bytes.Fields([]byte(command)), time.UnixMilli(0)).Int }
		for _, name := range names {
			do(fmt.Sprint("PEXPIRE ", name, " ", do("PTTL "+name)+time.Hour.Milliseconds()))
		}
		return nil
	}
	t.Done = func(_ keystore.Result, err error) { done(nil, err) }
	p.keys.Do(p.caller().owns(t))
}

func additiveWorkload(e *episode) {
	names, hours := []string{fmt.Sprint("a", len(e.episodes)), fmt.Sprint("b", len(e.episodes))}, time.Hour
	e.script([]string{"SET " + names[0] + " 1 EX 3600", "SET " + names[1] + " 1 EX 3600"}, func([]keyspace.Reply, bool) {
		e.clients(1, 2, func(next func()) {
			e.script([]string{"INCR " + names[0], "INCR " + names[1]}, func([]keyspace.Reply, bool) { next() })
		})
		e.clients(3, 2, func(next func()) {
			hours += time.Hour
			e.addHour(names, func(bool) { next() })
		})
	})
	e.verify = func() {
		e.script([]string{"TTL " + names[0], "TTL " + names[1]}, func(ttls []keyspace.Reply, _ bool) {
			for i, ttl := range ttls {
				if got := (time.Duration(ttl.Int) * time.Second).Round(time.Hour); got != hours {
					e.fault("%s expires in %v, want %v", names[i], got, hours)
				}
			}
		})
	}
}

func TestConcurrentScriptsAddToTTLsOnce(t *testing.T) {
	checkSeeds(t, 2, keyspaceRaces(additiveWorkload, nil))
}

// litterWorkload adopts keys without a TTL, and deletes them in a transaction.
func litterWorkload(e *episode) {
	create, other := lockSwap(e.key, "1"), "{other"+e.key[len(e.key)-2:]+"}key"
	create.Absent.TTL = redlock.Forever
	e.clients(2, 1, func(next func()) {
		e.swap("SETNX", create, func(redlock.Outcome, bool) {
			e.script([]string{"INCR " + e.key, "INCR " + other}, func([]keyspace.Reply, bool) {
				e.script([]string{"DEL " + e.key, "DEL " + other}, func([]keyspace.Reply, bool) { next() })
			})
		})
	})
}

// TestSimulationOfLeftovers checks that the scrub removes what dead proxies leave behind, without
// help from clients.
func TestSimulationOfLeftovers(t *testing.T) {
	checkSeeds(t, *simKeyspace, func(seed uint64, off rules.Off) *sim {
		s := startRaces(seed, off, litterWorkload, (*keyspaceSim).outages)
		return s.finish(s.healthyFrom)
	})
}

// leaseWorkload extends and fences a short lock while a script adopts it, and then lets it
// expire. The next holder must come no earlier, and get a larger fencing token.
func leaseWorkload(e *episode) {
	l := &leases{episode: e}
	e.clients(2, 8, l.acquire)
	e.AfterFunc(e.between(0, 4), func() { e.script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) {}) })
	e.verify = func() {
		e.get(e.key, func(value string) {
			if value != "" && e.end.resynced[e.key] {
				e.excuse(excuseProlonged, e.key)
			} else if value != "" {
				e.fault("%s keeps %q after its TTL", e.key, value)
			}
		})
	}
}

// leases is what the holders of one lock were promised.
type leases struct {
	*episode
	until time.Duration
	fence int64
}

func (l *leases) acquire(next func()) {
	token := l.freshToken()
	acquire, extend := lockSwap(l.key, token), extendSwap(l.key, token)
	acquire.Absent.TTL, extend.Mine.TTL = 20, 120
	visible := visibleUntil(l.now, acquire.Absent.TTL)
	l.swap("acquire", acquire, func(out redlock.Outcome, _ bool) {
		if !out.Applied {
			l.AfterFunc(l.between(10, 50), next)
			return
		}
		l.hold(0, acquire.Absent.TTL)
		own := l.until
		l.checkFence(token, own)
		l.swap("extend", extend, func(out redlock.Outcome, ok bool) {
			if out.Applied {
				l.hold(own, extend.Mine.TTL)
			} else if ok && l.now < visible {
				l.fault("%s ended early", l.key)
			}
		})
	})
}

// hold promises the lock to a client that held it until own.
func (l *leases) hold(own time.Duration, ttl int64) {
	if l.now < l.until && l.until != own {
		l.fault("%s has two holders", l.key)
	}
	l.until = l.now + millis(int(ttl))
}

func (l *leases) checkFence(token string, until time.Duration) {
	l.pick().fence([]byte(l.key), []byte(token), func(n int64, err error) {
		if err == nil && l.now < until && n <= l.fence {
			l.fault("%s: the holder got the fencing token %d after %d", l.key, n, l.fence)
		}
		l.fence = max(l.fence, n)
	})
}

// thawing runs a workload just when an earlier freeze of its key expires, at another moment on
// each master.
func thawing(workload func(*episode)) func(*episode) {
	return func(e *episode) {
		for _, m := range e.masters {
			m.store.put(m.wall(), []byte(e.key), new(entry).withRecord(m.wall(), replica.BareFreeze, e.rand.Int64N(5), false))
		}
		workload(e)
	}
}
