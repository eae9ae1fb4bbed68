package hosts

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// ledger records what the proxies have acknowledged. The zero value is empty, and safe for concurrent use.
type ledger struct {
	mu        sync.Mutex // guards all fields
	names     int
	held      []lock             // granted and never released
	sequences map[string][]int64 // fencing tokens or counter values by key, in the order of their replies
}

// newName returns a name that the ledger has not returned before.
func (l *ledger) newName(prefix string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.names++
	return fmt.Sprintf("%s:%d", prefix, l.names)
}

func (l *ledger) recordLock(granted lock) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = append(l.held, granted)
}

// recordValue appends to a key's sequence. Only one client at a time may use that key.
func (l *ledger) recordValue(key string, value int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sequences == nil {
		l.sequences = map[string][]int64{}
	}
	l.sequences[key] = append(l.sequences[key], value)
}

func (l *ledger) heldLocks() []lock {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.held)
}

func (l *ledger) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	values := 0
	for _, sequence := range l.sequences {
		values += len(sequence)
	}
	return fmt.Sprintf("%d held locks, %d fencing tokens and counter values", len(l.held), values)
}

// regressions describes each fencing token or counter value that is not above its predecessor.
func (l *ledger) regressions() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var found []string
	for key, values := range l.sequences {
		for i := 1; i < len(values); i++ {
			if values[i] <= values[i-1] {
				found = append(found, fmt.Sprintf("%s went from %d to %d", key, values[i-1], values[i]))
			}
		}
	}
	return found
}

// challenge lets a rival try to acquire every held lock. It returns the locks that the rival got,
// and the error replies.
func (l *ledger) challenge(t *testing.T, p *proxy) (lost []lock, failures []string) {
	t.Helper()
	conn, err := harness.Dial(p.Addr)
	must(t, err)
	defer func() { _ = conn.Close() }()
	for batch := range slices.Chunk(l.heldLocks(), 50) {
		for _, held := range batch {
			conn.Queue(held.kind.acquire(held.key, "rival")...)
		}
		must(t, conn.Flush())
		for _, held := range batch {
			reply, err := conn.Read()
			must(t, err)
			if reply == held.kind.granted {
				lost = append(lost, held)
			} else if isError(reply) {
				failures = append(failures, held.key+": "+reply)
			}
		}
	}
	return lost, failures
}

// audit fails the test unless the proxy denies every held lock to a rival, and every sequence has increased.
func (l *ledger) audit(t *testing.T, p *proxy) {
	t.Helper()
	lost, failures := l.challenge(t, p)
	wantNone(t, "locks with a second holder", lost)
	wantNone(t, "errors instead of denials", failures)
	wantNone(t, "values that did not increase", l.regressions())
	if t.Failed() {
		t.Fatalf("the ledger has %s; proxy %s: %s", l, p.Addr, p.status(t))
	}
}

func wantNone[T any](t *testing.T, what string, found []T) {
	t.Helper()
	if len(found) > 0 {
		t.Errorf("%s: %d, such as %v", what, len(found), found[:min(len(found), 5)])
	}
}

func isError(reply string) bool { return strings.HasPrefix(reply, "-") }
