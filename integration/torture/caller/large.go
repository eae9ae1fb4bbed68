//go:build linux

package caller

import (
	"context"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"redlock-proxy/integration/torture/internal/padding"
)

// Large is the workload whose values lie around the sizes at which the proxy changes its method.
// It only runs alone, because MONITOR makes such values slow down every master.
const Large = "large"

// thresholds are those sizes in KiB. The property test describes each.
var thresholds = []int{32, 64, 256, 1 << 10, 4 << 10}

// collectionLimit is the documented limit of a transaction and of a group's collections.
const collectionLimit = 1 << 20

const lengthsScript = `return redis.call('strlen', KEYS[1]) + redis.call('strlen', KEYS[2])`

// runLarge contends for the cheaper sizes, and lets a single client go through all of them.
func (c *Crew) runLarge(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { c.runMixed(ctx, Large+":32KiB") })
	wg.Go(func() { c.runMixed(ctx, Large+":64KiB") })
	wg.Go(func() {
		together(c.newCallers(Large+"-token:32KiB", 4), func(_ int, client *caller) {
			for client.keys = 2; ctx.Err() == nil; {
				client.unique(ctx)
			}
		})
	})
	together(c.newCallers(Large, 1), func(_ int, client *caller) {
		for n := 0; ctx.Err() == nil; n++ {
			client.ownLarge(fmt.Sprintf("%s:%dKiB:owned:%d", Large, thresholds[n%len(thresholds)], n))
		}
	})
	wg.Wait()
}

// exchange is a pipeline and its replies, joined by spaces.
type exchange struct {
	commands pipeline
	want     string
}

// ownLarge uses new keys that have no other client, so each command has one right reply until one fails.
func (c *caller) ownLarge(key string) {
	began := c.crew.Ledger.Now()
	for _, e := range c.largeExchanges(key) {
		var got []string
		for _, r := range c.doAll(c.proxy(), key, e.commands) {
			if !r.known() || r.arrived-began >= historyTTL/2 {
				return
			}
			got = append(got, r.text)
		}
		if text := strings.Join(got, " "); text != e.want {
			c.crew.Ledger.Violate(key, fmt.Sprintf("%q answered %s, want %s", e.commands, text, e.want))
			return
		}
		c.crew.tally(fmt.Sprintf("pipelines with values around %d KiB checked", thresholdOf(key)>>10))
	}
}

// largeExchanges gives every key a TTL, because the client may give up after any command.
func (c *caller) largeExchanges(a string) []exchange {
	b, hash, ttl := a+":b", a+":hash", millis(historyTTL)
	x, y, z := c.token(), c.token(), c.token()
	all := []exchange{
		{pipeline{acquire(a, x, historyTTL), acquire(b, y, historyTTL)}, "+OK +OK"},
		{pipeline{{"MGET", a, b}, {"EXISTS", a, b}}, fmt.Sprintf("[%q %q] :2", x, y)},
	}
	if c.chance(67) { // the keys move to the register
		all = append(all,
			exchange{pipeline{{"SET", a, z, "GET", "PX", ttl}, {"GET", a}}, fmt.Sprintf("%q %q", x, z)},
			exchange{pipeline{{"EVAL", lengthsScript, "2", a, b}}, fmt.Sprint(":", sizeOf(a, z)+sizeOf(a, y))},
			exchange{pipeline{{"MULTI"}, {"GET", a}, {"PEXPIRE", b, ttl}, {"EXEC"}}, fmt.Sprintf("+OK +QUEUED +QUEUED [%q :1]", z)})
	}
	if thresholdOf(a) < collectionLimit {
		all = append(all,
			exchange{pipeline{{"MULTI"}, {"HSET", hash, "field", x}, {"PEXPIRE", hash, ttl}, {"EXEC"}}, "+OK +QUEUED +QUEUED [:1 :1]"},
			exchange{pipeline{{"HGET", hash, "field"}, {"HDEL", hash, "field"}}, fmt.Sprintf("%q :1", x)})
	}
	return append(all, exchange{pipeline{{"DEL", a, b}}, ":2"})
}

var largeKey = regexp.MustCompile(`^` + Large + `[^:]*:(\d+)KiB:`)

// thresholdOf returns the size in a key's name in bytes, or 0 if its values have no padding.
func thresholdOf(key string) int {
	match := largeKey.FindStringSubmatch(key)
	if match == nil {
		return 0
	}
	kib, _ := strconv.Atoi(match[1])
	return kib << 10
}

// sizeOf returns the size of a padded value. Half of a key's values exceed its threshold, and a
// quarter stay below it even with the rest of their command or group.
func sizeOf(key, value string) int {
	return thresholdOf(key) + [...]int{-512, 0, 1, 1}[crc32.ChecksumIEEE([]byte(value))%4]
}

// padValues returns a command as it is sent.
func padValues(key string, args []string) []string {
	if thresholdOf(key) == 0 {
		return args
	}
	padded := slices.Clone(args)
	for _, i := range valuePositions(args) {
		padded[i] = padding.Add(args[i], sizeOf(key, args[i]))
	}
	return padded
}

func valuePositions(args []string) []int {
	switch args[0] {
	case "SET", "GETSET":
		if i := slices.Index(args, "IFEQ"); i >= 0 {
			return []int{2, i + 1}
		}
		return []int{2}
	case "DELEX", "HSET":
		return []int{3}
	case "EVAL":
		return map[string][]int{releaseScript: {4}, extendScript: {4}, replaceScript: {4, 5}}[args[1]]
	}
	return nil
}

// unpadReply returns a reply with short values. Each must have had exactly the padding that it was sent with.
func (c *Crew) unpadReply(key, text string) string {
	if thresholdOf(key) == 0 || strings.HasPrefix(text, "-") {
		return text
	}
	parts := strings.Split(text, `"`) // every second part is a value
	for i := 1; i < len(parts); i += 2 {
		before, size, value := padding.Cut(parts[i])
		if parts[i] = value; before != "" || size+len(value) != sizeOf(key, value) {
			c.Ledger.Violate(key, fmt.Sprintf("a value is damaged: %.40q, %d bytes of padding, %.40q", before, size, value))
		}
	}
	return strings.Join(parts, `"`)
}
