package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// fullKey is something that the masters hold, but that could not be carried to them.
type fullKey struct {
	name string
	fill func(t *testing.T, c *harness.Conn)
	read string // a command whose reply shows the contents, in any order
}

// fillUntilRefused repeats a command with ever fewer elements, until the group has no room for one.
func fillUntilRefused(command string, element func(i int) []string) func(*testing.T, *harness.Conn) {
	return func(t *testing.T, c *harness.Conn) {
		t.Helper()
		for added, batch := 0, 2048; batch > 0; {
			args := strings.Fields(command)
			for i := range batch {
				args = append(args, element(added+i)...)
			}
			switch reply := on(t, c, args...); {
			case strings.HasPrefix(reply, "-OOM"):
				batch /= 2
			case strings.HasPrefix(reply, "-"):
				t.Fatalf("%s: %s", command, reply)
			default:
				added += batch
			}
		}
	}
}

func setLargeStrings(size int, keys ...string) func(*testing.T, *harness.Conn) {
	return func(t *testing.T, c *harness.Conn) {
		t.Helper()
		for _, key := range keys {
			expect(t, c, "+OK", "SET", key, strings.Repeat(key, size/len(key)), "EX", "3600")
		}
	}
}

// contentsOf returns the words of a reply in sorted order, because the two sides order elements differently.
func contentsOf(t *testing.T, c *harness.Conn, command string) []string {
	t.Helper()
	reply := on(t, c, strings.Fields(command)...)
	if len(reply) < 1000 {
		t.Fatalf("%s: got %s, want a large reply", command, reply)
	}
	return slices.Sorted(strings.FieldsSeq(strings.Trim(reply, "[]")))
}

// checkForcedMoveBack fills keys on the masters, and expects them whole on the backend after a forced move.
func checkForcedMoveBack(t *testing.T, keys ...fullKey) {
	s := startCarrySite(t, startMasters(t, 3).addrs(), 10)
	s.carry("MASTERS")
	c := dial(t, s.b.Addr)
	expect(t, c, "+OK", "SET", "lock:held", "me", "NX", "EX", "3600")
	var before [][]string
	for _, key := range keys {
		key.fill(t, c)
		before = append(before, contentsOf(t, c, key.read))
	}

	s.refusesTo("DATA", "too large to return", "FORCE")
	if reply := s.move("DATA", "FORCE"); !strings.Contains(reply, "Locks are on the backend") {
		t.Fatalf("the forced move answered %s", reply)
	}

	backend := dial(t, s.backend.Addr())
	for i, key := range keys {
		if after := contentsOf(t, backend, key.read); !slices.Equal(after, before[i]) {
			t.Errorf("%s has changed: %d words before the move, %d after it", key.name, len(before[i]), len(after))
		}
	}
	expect(t, c, `"me"`, "GET", "lock:held")
	s.checkIdleKeys()
}

func TestForcedMoveCarriesFullGroupsBack(t *testing.T) {
	t.Parallel()
	single := func(i int) []string { return []string{fmt.Sprint(i)} }
	pair := func(i int) []string { return []string{fmt.Sprint(i), fmt.Sprint(i)} }
	checkForcedMoveBack(t,
		fullKey{"a sorted set", fillUntilRefused("ZADD lock:zset", pair), "ZRANGE lock:zset 0 -1 WITHSCORES"},
		fullKey{"a hash", fillUntilRefused("HSET lock:{tag}hash", pair), "HGETALL lock:{tag}hash"},
		fullKey{"a set", fillUntilRefused("SADD lock:set", single), "SMEMBERS lock:set"},
		fullKey{"a list of empty elements", fillUntilRefused("RPUSH lock:list", func(int) []string { return []string{""} }), "LRANGE lock:list 0 -1"},
		fullKey{"a string above 1 MiB", setLargeStrings(1100<<10, "lock:string"), "GET lock:string"},
	)
}

func TestForcedMoveCarriesTheLargestGroupsBack(t *testing.T) {
	tier.Set(t, tier.Carry)
	const create = "for i = 1, #KEYS do redis.call('incr', KEYS[i]) end"
	counters := func(t *testing.T, c *harness.Conn) {
		const batch = 512
		for added, reply := 0, ""; !strings.Contains(reply, "OOM"); added += batch {
			args := []string{"EVAL", create, fmt.Sprint(batch)}
			for i := range batch {
				args = append(args, fmt.Sprint("lock:{many}", strings.Repeat("x", 200), added+i))
			}
			if reply = on(t, c, args...); reply != "$-1" && !strings.Contains(reply, "OOM") {
				t.Fatal(reply)
			}
		}
	}
	largest := []string{"lock:{big}a", "lock:{big}b", "lock:{big}c", "lock:{big}d", "lock:{big}e"}
	checkForcedMoveBack(t,
		fullKey{"a group of many keys", counters, "KEYS lock:{many}*"},
		fullKey{"strings above the limit of their group", setLargeStrings(16<<20, largest...), "GET lock:{big}e"},
	)
}
