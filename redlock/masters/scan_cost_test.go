package masters

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/keyname"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/masters/internal/replica"
)

// storeKeys writes a group in which each key holds a value, and freezes those that need it.
func storeKeys(t *testing.T, c *Cluster, value string, names ...string) {
	t.Helper()
	keys := keyspace.New(keyspace.Group([]byte(names[0])), nil)
	var frozen [][]byte
	for _, name := range names {
		keys.Do([][]byte{[]byte("SET"), []byte(name), []byte(value)}, time.Now())
		if name != replica.GroupOf(name) && !keyname.IsResident([]byte(name)) {
			frozen = append(frozen, []byte(name))
		}
	}
	storeGroup(t, c, keys, jsonObject{}, frozen...)
}

// openQuiet is openUnscrubbed, after the comparison that follows the bootstrap. That comparison
// reads the start of every value, which [bytesSent] would count.
func openQuiet(t *testing.T) (*Cluster, []*realredis.Server, []testClient) {
	t.Helper()
	c, servers, masters := openUnscrubbed(t)
	awaitOKToStop(t, c)
	return c, servers, masters
}

// bytesSent returns how many bytes the servers send while f runs.
func bytesSent(t *testing.T, servers []testClient, f func()) int {
	t.Helper()
	total := func() (sum int) {
		for _, s := range servers {
			info, err1 := do(t, s, "INFO", "stats").ToString()
			n, err2 := strconv.Atoi(replica.ParseInfo(info)["total_net_output_bytes"])
			if err := errors.Join(err1, err2); err != nil {
				t.Fatal(err)
			}
			sum += n
		}
		return sum
	}
	before := total()
	f()
	return total() - before
}

func TestListingsReadOnlyTheValuesThatTheyNeed(t *testing.T) {
	t.Parallel()
	const groups, size = 500, 3500
	c, _, masters := openQuiet(t)
	for i := range groups {
		storeKeys(t, c, strings.Repeat("v", size), fmt.Sprint("order:", i))
	}
	storeKeys(t, c, "v", "needle")
	for _, pattern := range []string{"needle*", "*needle*"} {
		f := KeyFilter{Pattern: []byte(pattern)}
		sent := bytesSent(t, masters, func() {
			wantKeys(t, c, f, "needle")
			scanToEnd(t, f, func(int) *Cluster { return c })
		})
		if sent >= groups*size {
			t.Errorf("KEYS and SCAN of %s read %d bytes; the other values have %d", pattern, sent, groups*size)
		}
	}
	if sent := bytesSent(t, masters, func() { wantCount(t, c, groups+1) }); sent >= 2*groups*size {
		t.Errorf("Count read %d bytes; want one copy of the values, which have %d", sent, groups*size)
	}
	if sent := bytesSent(t, masters, func() { randomKey(t, c, "") }); sent >= groups*size/2 {
		t.Errorf("RandomKey read %d bytes; the values have %d", sent, groups*size)
	}
}

func TestScanDoesNotReadALargeGroupForEachPage(t *testing.T) {
	t.Parallel()
	const tagged, plain, size = 3000, 6000, 250
	c, servers, masters := openQuiet(t)
	names := make([]string, tagged)
	for i := range names {
		names[i] = fmt.Sprint("{g}", i)
	}
	storeKeys(t, c, strings.Repeat("v", size), names...)
	fillServers(plain, servers...) // these alone fill a reply with each page
	sent := bytesSent(t, masters, func() {
		if seen, _ := scanToEnd(t, KeyFilter{}, func(int) *Cluster { return c }); len(seen) != tagged+plain {
			t.Errorf("%d of %d keys", len(seen), tagged+plain)
		}
	})
	if most := 5 * len(servers) * tagged * size; sent > most {
		t.Errorf("the scan read %d bytes, want at most %d", sent, most)
	}
}

func TestTypesOfStringsTakeOneRoundTrip(t *testing.T) {
	t.Parallel()
	c, servers, _ := openUnscrubbed(t)
	fillServers(1, servers...)
	l, err := c.databases[0].directory().Members[0].OpenLister(t.Context(), t.Context())
	if err != nil {
		t.Fatal(err)
	}
	conn := &l.(*serverLister).own.Conn
	counter := &writeCounter{Conn: conn.Conn}
	conn.Conn = counter
	if types, err := l.Types([]string{"k1", "k2"}); err != nil || !slices.Equal(types, []string{"string", "none"}) || counter.writes != 1 {
		t.Errorf("got %q, %v after %d writes; want string and none after one", types, err, counter.writes)
	}
}

type writeCounter struct {
	net.Conn
	writes int
}

func (c *writeCounter) Write(b []byte) (int, error) {
	c.writes++
	return c.Conn.Write(b)
}
