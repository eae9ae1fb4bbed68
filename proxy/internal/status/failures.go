package status

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/redlock"
)

// failures are the last commands and connections that failed or were refused,
// with the reasons. Acquires that are denied because somebody else holds the
// lock did not fail. No token or value is in it.
//
// A failure like one of the latest is counted there: a client that tries again
// and again does not push the others out.
//
// Most libraries send a script's digest first, and its text only after NOSCRIPT, possibly on another
// connection. So NOSCRIPT is kept as a hint, and is shown as a failure while the script is missing.
type failures struct {
	hasScript func(digest []byte) bool // may be nil

	mu   sync.Mutex
	ring [failuresKept]failure
	next int                  // where the next one goes
	late map[string]*byMinute // all of them, by reason
}

const (
	failuresKept = 128
	failuresLike = 16 // so many of the latest are compared with
)

// failure is one of them, or several alike.
type failure struct {
	at     time.Time // the last time
	times  uint64
	kind   string // of lock command, or the command's name
	reason string // one word, of few
	key    string // see cut; empty if there is none
	script string // the digest, if the error is NOSCRIPT
	text   string // for people
	client string // address of the last client
}

func (f *failure) isLike(other *failure) bool {
	sameCommand := f.kind == other.kind && f.key == other.key && f.script == other.script
	return sameCommand && f.reason == other.reason
}

// Reasons beside those of result.
const (
	reasonTooSlow      = "too_slow"
	reasonNotServed    = "not_served"
	reasonHint         = "hint"
	reasonAuth         = "auth"
	reasonNoPermission = "no_permission"
)

// maxFailureText bounds the text that is kept of one failure.
const maxFailureText = 600

// note takes up a failure.
func (f *failures) note(n failure) {
	n.kind, n.text = escaped(n.kind), escaped(n.text)
	if n.script != "" {
		n.reason = reasonHint
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.late == nil {
		f.late = map[string]*byMinute{}
	}
	if f.late[n.reason] == nil {
		f.late[n.reason] = &byMinute{}
	}
	f.late[n.reason].add(n.at)
	for back := 1; back <= failuresLike; back++ {
		old := &f.ring[(f.next-back+failuresKept)%failuresKept]
		if old.times > 0 && old.isLike(&n) {
			n.times = old.times + 1
			*old = n
			return
		}
	}
	n.times = 1
	f.ring[f.next] = n
	f.next = (f.next + 1) % failuresKept
}

// Hint adds advice about a command to REDLOCK FAILURES. It does not count as a failure,
// because correctly configured clients may send the command too.
func (j *Journal) Hint(c Client, command, advice string) {
	j.failures.note(failure{at: time.Now(), kind: command, reason: reasonHint, text: advice, client: c.Addr()})
}

// latest returns the failures that are remembered, the latest first, n at most.
func (f *failures) latest(n int) []failure {
	f.mu.Lock()
	all := slices.DeleteFunc(slices.Clone(f.ring[:]), func(x failure) bool { return x.times == 0 })
	f.mu.Unlock()
	for i, x := range all {
		if x.script != "" && (f.hasScript == nil || !f.hasScript([]byte(x.script))) {
			all[i].reason = resultInvalid.String()
		}
	}
	slices.SortStableFunc(all, func(a, b failure) int { return b.at.Compare(a.at) })
	return all[:min(n, len(all))]
}

// lately returns how many there were in the last minutes, by reason.
func (f *failures) lately(now time.Time) map[string]uint64 {
	counts := map[string]uint64{}
	for _, x := range f.latest(failuresKept) {
		if x.script != "" && x.reason != reasonHint && now.Sub(x.at) < latelyMinutes*time.Minute {
			counts[x.reason] += x.times
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for reason, l := range f.late {
		if n := l.sum(now); n > 0 && reason != reasonHint {
			counts[reason] += n
		}
	}
	return counts
}

// latelyMinutes is how many minutes lately looks back, the present one included.
const latelyMinutes = 5

// byMinute counts for the last minutes.
type byMinute struct {
	minute int64 // the present one
	counts [latelyMinutes]uint64
}

func (l *byMinute) add(now time.Time) {
	l.advance(now)
	l.counts[l.minute%latelyMinutes]++
}

func (l *byMinute) sum(now time.Time) (n uint64) {
	l.advance(now)
	for _, c := range l.counts {
		n += c
	}
	return n
}

// advance forgets the minutes that are long ago.
func (l *byMinute) advance(now time.Time) {
	minute := now.Unix() / 60
	l.minute = max(l.minute, minute-latelyMinutes)
	for l.minute < minute {
		l.minute++
		l.counts[l.minute%latelyMinutes] = 0
	}
}

// reasonOf tells errors of operations apart.
func reasonOf(err error) string {
	if none, ok := errors.AsType[*redlock.NoQuorumError](err); ok && none.TooSlow > 0 {
		return reasonTooSlow
	}
	return resultNoQuorum.String()
}

// maxShownKey is how much of a key people are shown.
const maxShownKey = 100

// shown is the part of a key that is shown.
func shown(key []byte) []byte {
	if len(key) <= maxShownKey {
		return key
	}
	return append(slices.Clip(key[:maxShownKey]), "…"...)
}

// keyOf is the first key of a lock command, or nothing.
func keyOf(args [][]byte) []byte {
	key, _ := descriptor.FirstKey(args)
	return key
}

// report holds the failures, overruns and contended keys of one proxy, or of several.
type report struct {
	Failures, Overruns []failureRow      // newest first
	Lately             map[string]uint64 // their number in the last minutes, by reason
	Contended          []contendedCount
}

// failureRow is a [failure] as it is shown. Its key is quoted, so JSON preserves it.
type failureRow struct {
	At                              time.Time
	Times                           uint64
	Reason, Kind, Key, Client, Text string
}

func (f *failures) rows(n int, through string) (rows []failureRow) {
	for _, f := range f.latest(n) {
		rows = append(rows, failureRow{f.at, f.times, f.reason, f.kind, keyOrDash(f.key), dash(f.client) + through, f.text})
	}
	return rows
}

// report returns n entries of each of this proxy's lists, merged with the other proxies' answers.
// through is appended to this proxy's clients.
func (j *Journal) report(n int, through string, others []note) report {
	now := time.Now()
	r := report{j.failures.rows(n, through), j.overran.rows(n, through), j.failures.lately(now), j.contended.top(n, now)}
	maps.Copy(r.Lately, j.overran.lately(now))
	for _, o := range others {
		r.Failures, r.Overruns = append(r.Failures, o.Report.Failures...), append(r.Overruns, o.Report.Overruns...)
		r.Contended = append(r.Contended, o.Report.Contended...)
		for reason, times := range o.Report.Lately {
			r.Lately[reason] += times
		}
	}
	for _, rows := range [][]failureRow{r.Failures, r.Overruns} {
		slices.SortStableFunc(rows, func(a, b failureRow) int { return b.At.Compare(a.At) })
	}
	return r
}

// askReports asks the other proxies for n entries of each list. gap is a suffix for the list's title.
func (j *Journal) askReports(n int) (answers []note, gap string) {
	answers, complete := j.ask(note{Entries: n}, reportPatience)
	if !complete {
		gap = "; INCOMPLETE: a proxy did not answer, or there is no quorum"
	}
	return answers, gap
}
