package masters

import (
	"context"
	"encoding/json"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/membership"
)

// Proxies share what they know about a database through one note, which every member stores:
//
//	missing    A proxy does not get every write to some member. It repeats the note while that
//	           lasts, over any other note. That aborts a comparison, and voids a finished one.
//	           It also ends the lease of a comparison that has failed, and reports a vanished proxy.
//	comparing  One proxy compares the masters. The note is its lease.
//	verified   That comparison has ended. Only the note "comparing" is replaced by this one.
//
// The last two count only for the admissions that they name.
type note struct {
	State      string            `json:"state"`
	Admissions string            `json:"admissions,omitempty"` // see [roster.fingerprint]
	Attempt    string            `json:"attempt,omitempty"`    // of the comparison
	Proxy      string            `json:"proxy,omitempty"`      // the host that reports missing members, …
	Members    membership.Bitset `json:"members,omitempty"`    // … by member index
	Reason     string            `json:"reason,omitempty"`
	Wait       int64             `json:"wait_ms,omitempty"`
	Disputed   int               `json:"disputed,omitempty"`
	Examples   []string          `json:"examples,omitempty"` // of disputed keys, quoted
	Proxies    []string          `json:"proxies,omitempty"`  // their client IDs on the first member
}

const (
	noteMissing   = "missing"
	noteComparing = "comparing"
	noteVerified  = "verified"

	// noteLife is how long "missing" and "comparing" outlast the proxy that repeats them.
	noteLife = 3 * time.Second
	// noteTimeout limits a read or write of a note, which may queue behind one other request.
	noteTimeout = 2 * dial.AnswerTimeout
)

func verifiedKey(quorum string) string { return membership.OwnKey(quorum, "verified") }

func (n note) String() string {
	text, _ := json.Marshal(n) // strings and integers cannot fail
	return string(text)
}

// parseNote returns the zero note for a text that is absent, invalid or about other admissions.
func parseNote(text, admissions string) (n note) {
	if json.Unmarshal([]byte(text), &n) != nil || n.State != noteMissing && n.Admissions != admissions {
		return note{}
	}
	return n
}

// eachPeer calls do for all peers at once and returns their errors. The context ends after noteTimeout.
func (s *reconciler) eachPeer(ctx context.Context, peers []peer, do func(ctx context.Context, i int) error) []error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.clock.AfterFunc(noteTimeout, cancel)
	errs := make([]error, len(peers))
	s.tasks.All(len(peers), func(i int) { errs[i] = do(ctx, i) })
	return errs
}
