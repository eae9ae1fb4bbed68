package masters

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zeebo/xxh3"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters/internal/keyscan"
	"redlock-proxy/redlock/masters/internal/replica"
)

// watchedMember is a master that calls a function before each page of its walk.
type watchedMember struct {
	keyscan.Member
	beforePage func()
}

type watchedLister struct {
	keyscan.Lister
	beforePage func()
}

func (m watchedMember) OpenLister(ctx, _ context.Context) (keyscan.Lister, error) {
	l, err := m.Member.OpenLister(ctx, ctx) // it is not left out if it connects slowly
	return watchedLister{l, m.beforePage}, err
}

func (l watchedLister) Scan(position uint64, count int, pattern []byte, allHashes bool) ([]string, uint64, error) {
	l.beforePage()
	return l.Lister.Scan(position, count, pattern, allHashes)
}

// openInMemberOrder returns three servers by member index. A listing walks the second, and then
// the first.
func openInMemberOrder(t *testing.T) (c *Cluster, ordered []*realredis.Server) {
	t.Helper()
	c, servers, _ := openUnscrubbed(t)
	for _, master := range c.databases[0].quorum.Voters().Masters {
		ordered = append(ordered, servers[master])
	}
	return c, ordered
}

// interruptedBy returns a directory that calls change once, before it walks the first member.
func interruptedBy(c *Cluster, change func()) *keyscan.Directory {
	d := c.databases[0].directory()
	for i, m := range d.Members {
		d.Members[i] = watchedMember{m, func() {}}
	}
	first := d.Quorum.Voters().Masters[0]
	d.Members[first] = watchedMember{d.Members[first], sync.OnceFunc(change)}
	return d
}

const lowestPromise = "000000000000000100000000000000000000"

func TestCountIncludesAKeyOnceWhileAMasterChanges(t *testing.T) {
	t.Parallel()
	c, servers := openInMemberOrder(t)
	lock := func() { fillServers(1, servers...) }
	record := func(key string) func() {
		return func() {
			storeKeys(t, c, "v", key)
			awaitRecords(t, servers, replica.GroupOf(key))
		}
	}
	for _, tt := range []struct {
		name, key      string
		store          func()
		before, during string // commands on the first member
	}{
		{"a promise expires", "a", record("a"), "DEL a; HSET a promised " + lowestPromise + "; EXPIRE a 600", "DEL a"},
		{"a short freeze expires", "{g}a", record("{g}a"), "EXPIRE {g}a 600", "DEL {g}a"},
		{"an orphan expires", "k1", lock, "SET k1 orphan EX 600", "DEL k1"},
		{"an orphan is rolled back", "k1", lock, "SET k1 orphan EX 7200", "DEL k1"},
		{"a missing copy is repaired", "k1", lock, "DEL k1", "SET k1 1 EX 3600"},
		{"a different copy stays", "k1", lock, "SET k1 orphan EX 600", "PING"},
		{"an equal copy changes", "k1", lock, "PING", "EXPIRE k1 7200"},
	} {
		tt.store()
		for command := range strings.SplitSeq(tt.before, "; ") {
			servers[0].Must(command)
		}
		d := interruptedBy(c, func() { servers[0].Must(tt.during) })
		if n, err := d.Count(t.Context(), func(string) bool { return true }); n != 1 || err != nil {
			t.Errorf("%s: Count = %d, %v; want 1", tt.name, n, err)
		}
		for _, s := range servers {
			s.Must("DEL " + tt.key + " " + replica.GroupOf(tt.key))
		}
	}
}

// adoptionNote encodes the note that makes the copies of an adopted grant void for an hour.
func adoptionNote(key, token string, id uint64) string {
	const marker, adopted = 3, 1
	note := []byte{marker, adopted}
	for _, field := range []uint64{xxh3.HashString(token), id, 0, uint64(time.Hour.Milliseconds()), uint64(len(key))} {
		note = binary.AppendUvarint(note, field)
	}
	return string(note) + key
}

func TestDeletedLockOfALargeGroupIsNotListedAfterItsCleanup(t *testing.T) {
	t.Parallel()
	c, servers := openInMemberOrder(t)
	large := encodedGroup("g", "SET g "+strings.Repeat("v", replica.InlineBytes))
	change(t, c, "g", adoptionNote("{g}deleted", "token", 7)+large)
	ends := time.Now().Add(time.Hour).UnixMilli()
	for _, s := range servers[1:] {
		for _, key := range []string{"{g}deleted", "{g}held"} {
			s.Must(fmt.Sprintf("HSET %s promised %s copy token tag 7 ends %d", key, lowestPromise, ends))
			s.Must(fmt.Sprintf("PEXPIREAT %s %d", key, ends))
		}
	}
	d := interruptedBy(c, func() {
		for _, s := range servers {
			s.Must("HDEL {g}deleted copy tag ends")
		}
		change(t, c, "g", large)
	})
	if got, err := d.List(t.Context(), KeyFilter{}); err != nil || !slices.Equal(got, []string{"g", "{g}held"}) {
		t.Errorf("got %q, %v; want g and {g}held", got, err)
	}
}
