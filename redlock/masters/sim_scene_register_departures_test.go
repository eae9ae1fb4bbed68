package masters

import (
	"testing"

	"redlock-proxy/redlock"
)

// In these scenes, proxy 0 is 300 ms from the masters, and all keys are consensus keys. A client sends
// an acquire to it, and closes its side of the connection.

// departure is such a client. It still reads its reply, so that a scene can check it.
type departure struct {
	*episode
	keys    []string
	granted bool
	err     error
}

// departureScene gives the client a lock on a number of keys.
func departureScene(keys int, skip skips, scene func(*departure)) schedule {
	return func(seed uint64) *sim {
		skip.scrub = true
		s := newKeyspaceSim(seed, simConfig{masters: 3, proxies: 2, calm: true, consensus: consensusOnAll, skip: skip})
		for _, l := range s.proxies[0].links {
			l.detour = millis(150)
		}
		s.begin(func(e *episode) {
			d := &departure{episode: e.on(1), keys: []string{e.key, "second"}[:keys]}
			e.at(2000, func() { scene(d) })
		})
		s.cfg.length = millis(12_000)
		return s.finish(s.cfg.length)
	}
}

// onKeys returns a swap of all the lock's keys.
func (d *departure) onKeys(swap redlock.Swap) redlock.Swap {
	for _, key := range d.keys[1:] {
		swap.And = append(swap.And, redlock.Part{Key: []byte(key), Token: swap.Token, HasToken: swap.HasToken, Absent: swap.Absent, Mine: swap.Mine})
	}
	return swap
}

func (d *departure) lock(token string) redlock.Swap {
	swap := lockSwap(d.key, token)
	swap.Absent.TTL = movingTTL
	return d.onKeys(swap)
}

func (d *departure) unlock(token string) redlock.Swap { return d.onKeys(unlockSwap(d.key, token)) }

// sendAndClose closes the connection some milliseconds after the command.
func (d *departure) sendAndClose(swap redlock.Swap, ms int) {
	conn := d.proxies[0].front.dial()
	conn.send(swapCommand(swap), func(granted bool, err error) { d.granted, d.err = granted, err })
	d.at(ms, func() { conn.gone = true })
}

// releaseAt sends a release through the other proxy.
func (d *departure) releaseAt(ms int, token string) {
	d.at(ms, func() { d.swap("release", d.unlock(token), func(redlock.Outcome, bool) {}) })
}

// wantFinally checks the client's reply, and the value of every key.
func (d *departure) wantFinally(granted, failed bool, value string) {
	d.verify = func() {
		if d.granted != granted || (d.err != nil) != failed {
			d.fault("the client got %v, %v", d.granted, d.err)
		}
		d.wantValues(value)
	}
}

func (d *departure) wantValues(value string) {
	for _, key := range d.keys {
		d.get(key, func(got string) {
			if got != value {
				d.fault("%s holds %q, want %q", key, got, value)
			}
		})
	}
}

// givenUpAt has the client release its token through the other proxy, after the masters have seen the acquire.
func givenUpAt(ms int) func(*departure) {
	return func(d *departure) {
		d.sendAndClose(d.lock("a"), ms)
		d.releaseAt(ms+1, "a")
		d.verify = func() { d.wantValues("") }
	}
}

func TestSimulatedAcquireOfADepartedClient(t *testing.T) {
	for keys, name := range map[int]string{1: "one key", 2: "two groups"} {
		t.Run(name, func(t *testing.T) {
			for ms := 170; ms < 1800; ms += 100 { // every round of a transaction
				runSchedules(t, 1, departureScene(keys, skips{}, givenUpAt(ms)))
			}
			wantViolation(t, departureScene(keys, skips{departures: true}, givenUpAt(250))(1), `holds "a"`)
		})
	}
}

func TestSimulatedHalfClosedClient(t *testing.T) {
	for name, scene := range map[string]func(*departure){
		"no rival": func(d *departure) {
			d.sendAndClose(d.lock("a"), 0)
			d.wantFinally(true, false, "a")
		},
		"an earlier holder has released through another proxy": func(d *departure) {
			d.try(0, 0, d.lock("b"))
			d.releaseAt(3000, "b")
			d.at(4000, func() { d.sendAndClose(d.lock("a"), 0) })
			d.wantFinally(true, false, "a")
		},
		"a rival wins": func(d *departure) {
			d.sendAndClose(d.lock("a"), 0)
			d.mustApply(250, d.lock("b"))
			d.wantFinally(false, false, "b")
		},
		"it is outbid for a free lock": func(d *departure) {
			d.sendAndClose(d.lock("a"), 0)
			d.releaseAt(250, "b")
			d.wantFinally(false, true, "")
		},
		"the first value of a counter is outbid": func(d *departure) {
			d.sendAndClose(d.lock("0"), 0)
			d.releaseAt(250, "b")
			d.wantFinally(true, false, "0")
		},
		"an unconditional write is outbid": func(d *departure) {
			d.keys = d.keys[:1]
			write := d.lock("a")
			write.Other = write.Absent
			d.sendAndClose(write, 0)
			d.releaseAt(250, "b")
			d.wantFinally(true, false, "a")
		},
		"the answers to its write are late": func(d *departure) {
			d.keys = d.keys[:1]
			d.sendAndClose(d.lock("a"), 0)
			d.at(400, func() { d.delayAnswers(0, 1100, 0, 1, 2) })
			d.wantFinally(true, false, "a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runSchedules(t, 1, departureScene(1, skips{}, scene))
			runSchedules(t, 1, departureScene(2, skips{}, scene))
		})
	}
}
