package masters

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/resp/keyspace"
)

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
	p.keys.Do(t)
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
