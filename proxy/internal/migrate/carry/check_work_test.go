package carry

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"sync"
	"testing"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/movable"
)

// meter is a connection that counts the server's work in each round trip: the commands whose cost
// grows with the size of a value.
type meter struct {
	net.Conn

	mu    sync.Mutex // guards stats and most
	stats *realredis.Conn
	most  int
}

var costlyCalls = regexp.MustCompile(`cmdstat_(?:[hsz]scan|lrange|m?get|hgetall|smembers|zrange):calls=(\d+)`)

// Write begins a round trip, and so ends the previous one.
func (m *meter) Write(p []byte) (int, error) {
	m.busiestRoundTrip()
	return m.Conn.Write(p)
}

func (m *meter) busiestRoundTrip() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	total := 0
	for _, match := range costlyCalls.FindAllStringSubmatch(m.stats.Do([]string{"INFO", "commandstats"}, []string{"CONFIG", "RESETSTAT"})[0], -1) {
		calls, _ := strconv.Atoi(match[1]) // the pattern matches only digits
		total += calls
	}
	m.most = max(m.most, total)
	return m.most
}

// A measurer measures keys on the backend, and returns their total size.
type measurer func(t *testing.T, conn net.Conn, keys []string) int64

func measureForDryRun(t *testing.T, conn net.Conn, keys []string) int64 {
	var survey movable.Survey
	if _, err := survey.Measure((&dial.Conn{Conn: conn}).Do, 0, keys); err != nil {
		t.Fatal(err)
	}
	return survey.Total
}

func measureForMove(t *testing.T, conn net.Conn, keys []string) int64 {
	backend, err := data.Over(t.Context(), conn, 0, 2)
	if err != nil {
		t.Fatal(err)
	}
	k := &Check{t: &Transfer{toMasters: true}}
	if err := k.measure(&link{t: k.t, backend: backend, source: backend}, keys); err != nil {
		t.Fatal(err)
	}
	return k.sizes.Total
}

func TestMeasuringBoundsTheWorkOfARoundTrip(t *testing.T) {
	const hash, list, set, zset = "'hset',key,i", "'rpush',key", "'sadd',key", "'zadd',key,i"
	for _, tt := range []struct {
		name, add, memoryRule       string
		keys, elements, elementSize int
		mostReads                   int // a read returns about ten elements
	}{
		{"large sorted sets", zset, "+memory", 20, 300, 10, 40},
		{"large lists", list, "+memory", 20, 300, 10, 40},
		{"small hashes with large elements", hash, "+memory", 20, 2, 50_000, 3},
		{"small sets with large elements and no MEMORY USAGE", set, "-memory", 20, 2, 50_000, 3},
		{"large strings", "'append',key", "+memory", 20, 1, 200_000, 0},
		{"many locks", hash, "+memory", 250, 1, 10, 100},
	} {
		server := realredis.Run(t)
		server.Must("ACL SETUSER default " + tt.memoryRule)
		server.Must(fmt.Sprintf(`EVAL "for k=1,%d do local key='lock:'..k for i=1,%d do redis.call(%s,i..string.rep('x',%d)) end end return 1" 0`,
			tt.keys, tt.elements, tt.add, tt.elementSize))
		var keys []string
		for i := range tt.keys {
			keys = append(keys, fmt.Sprint("lock:", i+1))
		}
		for caller, measure := range map[string]measurer{"dry run": measureForDryRun, "move": measureForMove} {
			t.Run(tt.name+"/"+caller, func(t *testing.T) {
				m := &meter{Conn: realredis.Dial(t, server.Addr, 2).Conn, stats: realredis.Dial(t, server.Addr, 2)}
				if total, least := measure(t, m, keys), int64(tt.keys*tt.elements*tt.elementSize); total < least {
					t.Errorf("measured %d bytes, want at least %d", total, least)
				}
				if got := m.busiestRoundTrip(); got > tt.mostReads {
					t.Errorf("one round trip ran %d reads, want at most %d", got, tt.mostReads)
				}
			})
		}
	}
}

func TestCarryingBoundsTheWorkOfARoundTrip(t *testing.T) {
	for _, tt := range []struct {
		name, fill string
		mostReads  int
	}{
		{"large sorted sets", "for i=1,300 do redis.call('zadd',key,i,i) end", 1},
		{"large strings", "redis.call('set',key,string.rep('x',200000))", 1},
		{"locks", "redis.call('hset',key,'owner',1)", 20},
	} {
		t.Run(tt.name, func(t *testing.T) {
			server := realredis.Run(t)
			server.Must(`EVAL "for k=1,20 do local key='lock:'..k ` + tt.fill + ` end return 1" 0`)
			var keys []string
			for i := range 20 {
				keys = append(keys, fmt.Sprint("lock:", i+1))
			}
			m := &meter{Conn: realredis.Dial(t, server.Addr, 2).Conn, stats: realredis.Dial(t, server.Addr, 2)}
			backend, err := data.Over(t.Context(), m, 0, 2)
			if err != nil {
				t.Fatal(err)
			}
			var o outcome
			l := &link{t: &Transfer{toMasters: true}, backend: backend, source: backend}
			if parcels := l.read(keys, &o); len(parcels) != len(keys) || o.failure() != nil {
				t.Fatalf("read %d of %d keys: %v", len(parcels), len(keys), o.failure())
			}
			if got := m.busiestRoundTrip(); got != tt.mostReads {
				t.Errorf("the busiest round trip ran %d reads, want %d", got, tt.mostReads)
			}
		})
	}
}
