package masters

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/replica"
)

// foreignTally is the scrub's count of foreign keys.
type foreignTally struct {
	master   int         // whose keys the pass lists at present
	found    foreignNote // by this pass
	stranded bool        // such a key was found since the last report
	complete foreignNote // of the last whole pass
	reportAt time.Duration
}

// takeForeign counts a key if it is foreign, and reports whether that is all it needs. A stranded
// key counts only when it is read again, because a Redlock library's write may have been under way.
func (s *scrubber) takeForeign(name string, copies []replica.Copy, differ, again bool) (done bool) {
	origin, t := replica.OriginOf(name, copies, s.reconciler.isForeign), &s.foreign
	needsSecondRead := differ && !again
	switch {
	case origin == replica.Proxy:
		return false
	case origin == replica.Shared && (needsSecondRead || !s.reconciler.hasFormat4()):
		return false
	case s.reconciler.keyRules.ignored.match([]byte(name)):
	case slices.IndexFunc(copies, func(c replica.Copy) bool { return c.Kind != redlock.Absent }) != t.master: // counted there
	case origin == replica.Stranded && !again:
		return false
	default:
		if t.found.Keys++; t.found.Example == "" {
			t.found.Example = example(name) + " on " + s.peers[t.master].Name()
		}
		t.stranded = t.stranded || origin == replica.Stranded
	}
	return origin != replica.Shared
}

// reportForeign shares the count with all proxies if that is due. The next report repeats failed writes.
func (s *scrubber) reportForeign(ctx context.Context) {
	r, t := s.reconciler, &s.foreign
	n := t.complete
	if t.found.Keys >= n.Keys {
		n = t.found
	}
	if n.Keys == 0 || r.clock.Now() < t.reportAt {
		return
	}
	t.reportAt = r.clock.Now() + foreignPeriod
	text, _ := json.Marshal(n) // strings and integers cannot fail
	r.eachPeer(ctx, s.peers, func(ctx context.Context, i int) error {
		return s.peers[i].IO().SetNote(ctx, foreignKey(r.config.Name), string(text), foreignLife.Milliseconds())
	})
	t.stranded = t.stranded && s.voidComparison(ctx) != nil
}

// voidComparison withdraws "OK to stop". The next comparison waits for the stranded keys and names them.
func (s *scrubber) voidComparison(ctx context.Context) error {
	io, key := s.peers[0].IO(), verifiedKey(s.reconciler.config.Name)
	text, err := io.Note(ctx, key)
	var n note
	if err == nil && json.Unmarshal([]byte(text), &n) == nil && n.State == noteVerified {
		_, err = io.SwapNote(ctx, key, text, note{}.String(), noteLife.Milliseconds())
	}
	return err
}
