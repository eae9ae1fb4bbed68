package masters

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock/internal/rules"
)

// This file counts what the findings of the single-fault simulation cost the clients.

// harm is an effect on the clients of one key. A key can have several.
type harm int

const (
	harmError        harm = iota // a command failed; counted only for keys without another harm
	harmStuck                    // long after the fault, the key is held without a holder, or cannot be decided
	harmRenewal                  // the holder's extension failed
	harmWrongReply               // any other reply that one Redis would not have given
	harmSecondHolder             // two clients held the lock at once
	harms
)

var harmNames = [harms]string{"only errors", "stuck locks", "failed renewals", "wrong replies", "second holders"}

// Two rows of a harmTable are not expected failures.
const (
	inFlight    expected.Failure = "(in flight on a failing proxy)"
	anyExpected expected.Failure = "(any expected failure)"
)

// harmRow counts the schedules and keys that a cause has affected, and the keys with each harm.
type harmRow struct {
	schedules, keys int
	harmed          [harms]int
}

// harmTable has a row for each cause.
type harmTable map[expected.Failure]harmRow

func (t *harmTable) add(cause expected.Failure, row harmRow) {
	if *t == nil {
		*t = harmTable{}
	}
	sum := (*t)[cause]
	sum.schedules += row.schedules
	sum.keys += row.keys
	for h, n := range row.harmed {
		sum.harmed[h] += n
	}
	(*t)[cause] = sum
}

func (t *harmTable) addAll(other harmTable) {
	for cause, row := range other {
		t.add(cause, row)
	}
}

// formatHarm prints the rows with the most keys first.
func formatHarm[K ~string](heading string, rows map[K]harmRow) string {
	names := slices.SortedFunc(maps.Keys(rows), func(a, b K) int { return cmp.Or(rows[b].keys-rows[a].keys, cmp.Compare(a, b)) })
	lines := heading + "\tschedules\tkeys\t" + strings.Join(harmNames[:], "\t") + "\t\n"
	for _, name := range names {
		lines += fmt.Sprintf("%s\t%d\t%d\t", name, rows[name].schedules, rows[name].keys)
		for _, n := range rows[name].harmed {
			lines += fmt.Sprintf("%d\t", n)
		}
		lines += "\n"
	}
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = w.Write([]byte(lines)) // a strings.Builder cannot fail
	_ = w.Flush()
	return text.String()
}

// harmLog is what the clients of one schedule have suffered.
type harmLog struct {
	harmed    map[expected.Failure]map[string][harms]bool // by cause and key
	unsettled map[string][]unsettledWrite                 // by key
}

// unsettledWrite is an acquire or a release with an unknown outcome. It may leave the lock held.
type unsettledWrite struct {
	cause expected.Failure
	token string // empty if the command's name does not have it
}

func newHarmLog() harmLog {
	return harmLog{harmed: map[expected.Failure]map[string][harms]bool{}, unsettled: map[string][]unsettledWrite{}}
}

// noteSymptom records the harm of a symptom with a known cause.
func (l *harmLog) noteSymptom(cause expected.Failure, s *symptom) {
	for _, h := range s.harms() {
		l.noteHarm(cause, s.key, h)
	}
	words := strings.Fields(s.command)
	if s.err == nil || !slices.Contains([]string{"acquire", "poll", "renew", "release"}, words[0]) {
		return
	}
	write := unsettledWrite{cause: cause}
	if len(words) > 1 {
		write.token = words[len(words)-1]
	}
	l.unsettled[s.key] = append(l.unsettled[s.key], write)
}

func (l *harmLog) noteHarm(cause expected.Failure, key string, h harm) {
	key = strings.TrimSuffix(key, "b") // a lock on two keys counts once
	if l.harmed[cause] == nil {
		l.harmed[cause] = map[string][harms]bool{}
	}
	found := l.harmed[cause][key]
	found[h] = true
	l.harmed[cause][key] = found
	if cause != inFlight && cause != anyExpected {
		l.noteHarm(anyExpected, key, h)
	}
}

func (s *symptom) harms() []harm {
	switch {
	case s.err != nil && s.final, s.err == nil && s.undecided():
		return []harm{harmStuck}
	case s.err != nil && (s.command == "extend" || s.command == "renew"):
		return []harm{harmRenewal}
	case s.err != nil:
		return []harm{harmError}
	case s.final && strings.HasSuffix(s.text, "is locked without a holder"):
		return []harm{harmStuck, harmWrongReply}
	case strings.Contains(s.text, "has two holders"):
		return []harm{harmSecondHolder}
	case strings.Contains(s.text, "the holder's extend"), strings.Contains(s.text, "the holder's renew"):
		return []harm{harmRenewal, harmWrongReply}
	}
	return []harm{harmWrongReply}
}

// leftByError reports whether a failed command explains why a lock without a holder has a token.
// At the end of a schedule, such a lock is stuck.
func (e *episode) leftByError(token string) bool {
	if e.one == nil {
		return e.unknown > 0
	}
	for _, write := range slices.Backward(e.one.unsettled[e.key]) {
		if write.token != "" && write.token != token {
			continue
		}
		if e.verifying {
			e.note("STUCK after %s: %s", write.cause, e.key)
			e.one.noteHarm(write.cause, e.key, harmStuck)
		}
		return true
	}
	return false
}

// table counts the harm of a finished schedule.
func (l *harmLog) table() (t harmTable) {
	for cause, keys := range l.harmed {
		row := harmRow{schedules: 1, keys: len(keys)}
		for _, found := range keys {
			found[harmError] = !slices.Contains(found[harmError+1:], true)
			for h, is := range found {
				if is {
					row.harmed[h]++
				}
			}
		}
		t.add(cause, row)
	}
	return t
}

// harmReport sums the schedules of all faults.
type harmReport struct {
	schedules, threeProxies, keys int
	byCause                       harmTable
	byFault                       map[string]harmRow
}

func (r *harmReport) add(fault string, n int, c *simCount) {
	r.schedules += n
	r.threeProxies += c.threeProxies
	r.keys += c.episodes
	r.byCause.addAll(c.harm)
	r.byFault[fault] = c.harm[anyExpected]
}

func (r *harmReport) String() string {
	return fmt.Sprintf("harm in %d schedules, %d of them with three proxies, among %d contended keys:\n%s\n%s",
		r.schedules, r.threeProxies, r.keys, formatHarm("cause", r.byCause), formatHarm("expected failures by fault", r.byFault))
}

// A lock without a holder needs a failed command that can have left it.
func TestSimulatedStuckLockNeedsItsCause(t *testing.T) {
	for command, tt := range map[string]struct {
		violation string
		want      [harms]int
	}{
		"acquire a": {want: [harms]int{harmStuck: 1}},
		"release":   {want: [harms]int{harmStuck: 1}},
		"acquire b": {"locked without a holder", [harms]int{harmError: 1}},
		"GET":       {"locked without a holder", [harms]int{harmError: 1}},
		"extend":    {"locked without a holder", [harms]int{harmRenewal: 1}},
	} {
		t.Run(command, func(t *testing.T) {
			s := stagedFault(func(e *episode) {
				e.mustApply(0, lockSwap(e.key, "a"))
				e.unknown++
				e.one.noteSymptom(inFlight, &symptom{key: e.key, command: command, err: errors.New("no reply")})
				e.verify = func() { e.checkFree(e.key) }
			})(1, rules.Off{})
			if wantViolation(t, s, tt.violation); s.count.harm[inFlight].harmed != tt.want {
				t.Errorf("got %v, want %v of %q", s.count.harm[inFlight].harmed, tt.want, harmNames)
			}
		})
	}
}

// A plain DEL must first read the lock, which fails across the cut. A release with the token need not.
func TestSimulatedLongCutBetweenZones(t *testing.T) {
	const length = 6 * time.Second
	cut := func(f *oneFault) {
		f.cfg.length, f.length = f.cfg.length-f.length+length, length
		f.cutZones()
	}
	harmOf := func(workload func(*episode)) (total harmTable) {
		for _, seed := range selectedSeeds(*simKeyspace) {
			s := oneFaultSchedule(cut, workload)(seed, rules.Off{})
			report(t, seed, s)
			total.addAll(s.count.harm)
		}
		return total
	}
	byToken, byDEL := harmOf(constantTokenRace)[anyExpected], harmOf(deletingRace)[anyExpected]
	t.Log("\n" + formatHarm("release", map[string]harmRow{"with the token": byToken, "DEL": byDEL}))
	if byToken.harmed[harmStuck] > 0 || byDEL.harmed[harmStuck] == 0 {
		t.Error("want stuck locks only after DEL; correct docs/guarantees.md if that has changed")
	}
}
