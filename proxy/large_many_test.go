package proxy

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/internal/admission"
	"redlock-proxy/internal/testenv/realredis"
)

// flightMeter holds a master's replies back until it falls silent, and notes the most bytes that it has held.
type flightMeter struct {
	mu   sync.Mutex
	most int
}

func (m *flightMeter) copyReplies(to io.Writer, from io.Reader) {
	chunks := make(chan []byte)
	go func() {
		defer close(chunks)
		for buffer := make([]byte, 1<<20); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			chunks <- bytes.Clone(buffer[:n])
		}
	}()
	for held := range chunks {
		for chunk := held; chunk != nil; held = append(held, chunk...) {
			select {
			case chunk = <-chunks:
			case <-time.After(10 * time.Millisecond):
				chunk = nil
			}
		}
		m.mu.Lock()
		m.most = max(m.most, len(held))
		m.mu.Unlock()
		_, _ = to.Write(held) // a failure also ends the read
	}
}

func (m *flightMeter) mostInFlight() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.most
}

// manyKeys is n keys with different values of one size.
type manyKeys struct{ keys, values []string }

func newManyKeys(n, size int) (m manyKeys) {
	for i := range n {
		m.keys = append(m.keys, fmt.Sprint("k", i))
		m.values = append(m.values, fmt.Sprintf("%0*d", size, i))
	}
	return m
}

// store creates the keys as string locks, or in the register.
func (m manyKeys) store(r largeRig, inRegister bool) {
	_, script := overwritten(len(m.keys), "")
	for i, key := range m.keys {
		if inRegister {
			r.expect(r.first, script[2*i], []string{"SET", key, m.values[i], "KEEPTTL", "+OK"})
		} else {
			r.expect(r.first, []string{"SET", key, m.values[i], "NX", "EX", "500", "+OK"})
		}
	}
}

func (m manyKeys) command(reply string, args ...string) []string {
	return slices.Concat(args, m.keys, []string{reply})
}

func (m manyKeys) mget() []string {
	reply := fmt.Sprint("*", len(m.keys))
	for _, value := range m.values {
		reply += "\r\n" + bulkOf(value)
	}
	return m.command(reply, "MGET")
}

// script counts the keys that have their own value.
func (m manyKeys) script() []string {
	const count = "local n = 0 for i, key in ipairs(KEYS) do if tonumber(string.sub(redis.call('GET', key), -4)) + 1 == i then n = n + 1 end end return n"
	return m.command(fmt.Sprint(":", len(m.keys)), "EVAL", count, fmt.Sprint(len(m.keys)))
}

func (m manyKeys) transaction() [][]string {
	script := [][]string{{"MULTI", "+OK"}}
	for _, key := range m.keys {
		script = append(script, []string{"STRLEN", key, "+QUEUED"})
	}
	lengths := strings.Repeat(fmt.Sprint("\r\n:", len(m.values[0])), len(m.keys))
	return append(script, []string{"EXEC", fmt.Sprint("*", len(m.keys), lengths)})
}

func TestManySmallValuesAreFetchedWithinTheBudget(t *testing.T) {
	m := newManyKeys(128, admission.LargeValue-100)
	for name, script := range map[string][][]string{
		"MGET":        {m.mget()},
		"EXISTS":      {m.command(":128", "EXISTS")},
		"DEL":         {m.command(":128", "DEL"), m.command(":0", "EXISTS")},
		"script":      {m.script()},
		"transaction": m.transaction(),
	} {
		for place, inRegister := range map[string]bool{"string locks": false, "register": true} {
			t.Run(name+" on "+place, func(t *testing.T) {
				server, meter := realredis.Run(t), new(flightMeter)
				r := largeRig{t: t, first: realredis.Dial(t, start(t, newWithMaxMemory(t, server, 512<<20)), 2)}
				m.store(r, inRegister)
				relay := relayWith(t, func() string { return server.Addr }, meter.copyReplies)
				metered := newWithMaxMemory(t, &realredis.Server{Addr: relay}, 512<<20)
				r.expect(realredis.Dial(t, start(t, metered), 2), script...)
				if got := meter.mostInFlight(); got > 2*admission.HugeValue {
					t.Errorf("the master has had %d bytes in flight, want about %d", got, admission.HugeValue)
				}
			})
		}
	}
}

// Each round runs EXISTS once per key. The proxies' background scans read every key's value and expiry
// at any time, but run that command only on a few keys of their own.
func TestManyShortValuesTakeOneRound(t *testing.T) {
	r, m := newLargeRig(t), newManyKeys(128, admission.HugeValue/128)
	m.store(r, false)
	for _, script := range [][][]string{{m.mget()}, m.transaction()} {
		before := r.calls("exists")
		r.expect(r.other, script...)
		if rounds := (r.calls("exists") - before) / len(m.keys); rounds != 1 {
			t.Errorf("%s: the master has read the keys in %d rounds, want 1", script[0][0], rounds)
		}
	}
}

// calls returns how often the master has run a command.
func (r largeRig) calls(command string) (n int) {
	_, stats, _ := strings.Cut(r.master.Do([]string{"INFO", "commandstats"})[0], "cmdstat_"+command+":")
	_, _ = fmt.Sscanf(stats, "calls=%d", &n) // the line is missing before the first call
	return n
}

// Three copies of the values exceed the limit, which refuses an MGET of large values.
func TestManySmallValuesAreNotRefused(t *testing.T) {
	m := newManyKeys(100, admission.LargeValue)
	r := largeRig{t: t, first: realredis.Dial(t, start(t, newWithMaxMemory(t, realredis.Run(t), 9<<20)), 2)}
	m.store(r, false)
	r.expect(r.first, m.mget())
}

// Without grant IDs, nothing shows that a value which was read by itself is unchanged.
func TestScriptReadsManyValuesWithoutGrantIDs(t *testing.T) {
	r, m := newLargeRig(t), newManyKeys(64, admission.LargeValue)
	for i, key := range m.keys {
		r.expect(r.master, []string{"SET", key, m.values[i], "EX", "500", "+OK"})
	}
	before := r.sent()
	r.expect(r.first, m.script())
	if got, once := r.sent()-before, len(m.keys)*admission.LargeValue; got >= 3*once {
		t.Errorf("the master has sent %d bytes, want each value at most twice", got)
	}
}
