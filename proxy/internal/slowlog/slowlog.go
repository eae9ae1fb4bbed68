// Package slowlog merges the slow logs of the proxy and of the data backend.
//
// Monitoring tools poll SLOWLOG GET, and skip every ID up to the last one that they saw. Each log
// counts its own IDs, and the backend's begin again after a restart or a failover. An entry
// therefore gets a new ID when it is first read, and keeps that ID. Timestamps order only the
// entries that are new in the same read, because they come from two clocks.
package slowlog

import (
	"cmp"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"

	"redlock-proxy/internal/dial"
	"redlock-proxy/resp"
)

// MaxEntries is how many of a log's latest entries are merged. It bounds the backend's work for
// one read. By default, Redis keeps 128.
const MaxEntries = 1024

// Merged assigns the IDs of the merged log. Its zero value is ready, and it is safe for concurrent use.
type Merged struct {
	mu           sync.Mutex // guards the other fields
	nextID       int64
	own, backend assigned // separate, so that the backend's IDs outlast its outage
}

// Get returns the reply to SLOWLOG GET count, given each log's reply to SLOWLOG GET [MaxEntries].
// A negative count selects all entries. A reply that is not an array counts as an empty log.
func (m *Merged) Get(own, backend dial.Reply, count int64) []byte {
	entries := slices.Concat(parse(backend, &m.backend), parse(own, &m.own))
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.time, b.time) })
	m.assignIDs(entries)
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(b.id, a.id) })
	if count >= 0 && count < int64(len(entries)) {
		entries = entries[:count]
	}
	reply := resp.AppendArray(nil, len(entries))
	for _, e := range entries {
		reply = append(resp.AppendInt(resp.AppendArray(reply, e.fields), e.id), e.afterID...)
	}
	return reply
}

func (m *Merged) assignIDs(entries []entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own.rotate()
	m.backend.rotate()
	for i, e := range entries {
		id, known := e.source.find(e.digest)
		if !known {
			id = m.nextID
			m.nextID++
		}
		entries[i].id, e.source.newer[e.digest] = id, id
	}
}

type entry struct {
	source  *assigned
	digest  uint64 // of all fields, including the ID in its own log
	time    int64  // Unix seconds
	id      int64  // in the merged log
	fields  int    // their number depends on the server
	afterID string // the other fields, encoded
}

// parse returns the entries of a reply, the oldest first.
func parse(log dial.Reply, source *assigned) (entries []entry) {
	for _, e := range slices.Backward(log.Elements()) {
		if e.N < 2 {
			continue
		}
		afterID := dial.Skip(e.Text, 1)
		timestamp, _ := dial.Cut(afterID)
		entries = append(entries, entry{source: source, digest: xxh3.HashString(e.Text), time: timestamp.Int(), fields: e.N, afterID: afterID})
	}
	return entries
}

// assigned has the IDs of one log's recently read entries, by digest. It keeps more than the last
// read, because the replies to concurrent reads can arrive in any order.
type assigned struct{ newer, older map[uint64]int64 }

func (a *assigned) find(digest uint64) (id int64, known bool) {
	if id, known = a.newer[digest]; !known {
		id, known = a.older[digest]
	}
	return id, known
}

// rotate forgets the older generation once the newer one is full.
func (a *assigned) rotate() {
	if a.newer == nil || len(a.newer) > 2*MaxEntries {
		a.newer, a.older = map[uint64]int64{}, a.newer
	}
}
