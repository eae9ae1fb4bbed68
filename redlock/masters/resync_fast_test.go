package masters

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/resp/realredis"
)

// plantCopy stores a random copy: a lock with a valid, stale or missing companion, a large
// string, a frozen lock or nothing.
func plantCopy(t *testing.T, c testClient, rnd *rand.Rand, key string, now int64) {
	t.Helper()
	ends := now + hourMillis*(1+rnd.Int64N(4)/3)
	switch rnd.IntN(12) {
	case 0:
	case 1:
		plantFreeze(t, c, key, frozenCopy("", "7")...)
	case 2:
		do(t, c, "SET", key, strings.Repeat("x", readBytes/4))
	default:
		do(t, c, "SET", key, []string{"", "", "", "a"}[rnd.IntN(4)], "PXAT", fmt.Sprint(ends))
	}
	if text := []string{"", "7", "8", "7 9"}[rnd.IntN(4)]; text != "" {
		do(t, c, "SET", companionKey("redlock", key), text, "PXAT", fmt.Sprint(ends+rnd.Int64N(3)/2))
	}
}

func TestRereadMergesLikeTheScript(t *testing.T) {
	t.Parallel()
	server, rnd := realredis.Run(t), rand.New(rand.NewPCG(1, 2))
	client, u := clientOf(t, server), &upstream{addr: Addr{Address: server.Addr}}
	u.config.Name = "redlock"
	keys, now := make([]string, 400), time.Now().UnixMilli()
	for i := range keys {
		keys[i] = fmt.Sprint(i)
		plantCopy(t, client, rnd, keys[i], now)
	}
	s, err := u.openScanner(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	var want []copied
	if err := s.copies(keys, wholeValue, func(batch []copied) { want = append(want, batch...) }); err != nil {
		t.Fatal(err)
	}
	merge := func(f found, c *copied) string {
		f.add(c, 0)
		return fmt.Sprint(c.key, c.size(), f.copies, f.disputed, f.tag, wholeHours(f.ttl), f.record != nil)
	}
	expected := make([]found, len(keys))
	for i, key := range keys {
		first := copied{key: key, kind: redlock.Text, tag: []tag{{}, {7, 0}, {7, 9}}[i%3], ttl: now + hourMillis - time.Now().UnixMilli()}
		expected[i].add(&first, 0)
	}
	for n := 0; n < len(keys); {
		batch, err := s.reread(keys[n:], expected[n:])
		if len(batch) == 0 {
			t.Fatalf("no progress: %v", err)
		}
		for i := range batch {
			if got, want := merge(expected[n], &batch[i]), merge(expected[n], &want[n]); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			n++
		}
	}
}

func TestFillEmptyMaster(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 1)
	c, direct := openCluster(t, servers...), clientOf(t, servers[0])
	awaitVoters(t, c, "1", "")
	member := c.databases[0].reconciler.ups[0]
	conn, _ := member.connection()
	bare := &upstream{addr: member.addr} // the same server, in a quorum of which it has no record
	bare.config.Name = oddQuorum
	locks := []found{{key: "plain", value: "a", ttl: hourMillis}, {key: "tagged", value: "b", tag: tag{7, 9}, ttl: 2 * hourMillis}}
	if _, err := (serverIO{&peer{member, conn}}).store(t.Context(), fillEmpty, locks); !errors.Is(err, errAdmitted) || heldAt(t, member, "plain") != "nothing" {
		t.Fatalf("a master with a record was filled: %v", err)
	}
	for _, tt := range [][2]string{
		{"PING", "a/0 1h, b/7 9 2h, []"},
		{"SET plain other EX 10800", "other/0 3h, b/7 9 2h, [plain]"},
		{"ACL SETUSER default -msetnx", "a/0 1h, b/7 9 2h, []"},
	} {
		do(t, direct, "DEL", "plain", "tagged", companionKey(oddQuorum, "tagged"))
		do(t, direct, "SET", companionKey(oddQuorum, "plain"), "8") // stale, so it must not count
		servers[0].Must(tt[0])
		conflicts, err := serverIO{&peer{bare, conn}}.store(t.Context(), fillEmpty, locks)
		if got := fmt.Sprintf("%s, %s, %v", heldAt(t, bare, "plain"), heldAt(t, bare, "tagged"), conflicts); err != nil || got != tt[1] {
			t.Errorf("after %s: got %s, %v; want %s", tt[0], got, err, tt[1])
		}
	}
}
