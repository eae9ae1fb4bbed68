package health

import (
	"cmp"
	"slices"
	"strings"
)

// Severity is the effect of a [Finding]. Greater is worse.
type Severity uint8

// The severities. Those from Warning on need an action, and only Outage makes a proxy unready.
const (
	OK         Severity = iota
	recovering          // it ends without an operator
	Warning             // locks work
	Unsafe              // a lock can have two holders
	NoNewLocks          // held locks can still be extended and released
	Outage              // no lock command works
)

// String is the severity as INFO and the metrics show it.
func (s Severity) String() string {
	return [...]string{"ok", "recovering", "warning", "unsafe", "no_new_locks", "outage"}[s]
}

// Tone is that of a summary whose worst finding has this severity.
func (s Severity) Tone() Tone { return [...]Tone{Works, Heals, Act, Act, NoLocks, NoLocks}[s] }

// Finding is what one component reports about its health. Its texts are complete sentences.
// The zero value is no finding.
type Finding struct {
	Name     string // unique within a [Verdict]
	Severity Severity
	Problem  string // makes no claim that locks work, which another finding could contradict
	Action   string
	Detail   string // may name keys and clients, so INFO, /readyz and the log omit it

	// Headline, if set, says whether locks work. It replaces Problem if this finding opens the verdict.
	Headline string
	// State changes when the finding must be logged again. The default is Problem, so a
	// problem with a count or a duration needs one.
	State string
	// Quiet keeps the finding out of the log, because its source logs each occurrence.
	Quiet bool

	troubles troubles // of the quorum's finding
	masters  []Master // likewise
}

// AsWarning returns the finding for masters whose outage does not stop all locks.
func (f Finding) AsWarning() Finding {
	f.Severity, f.Headline = min(f.Severity, Warning), ""
	return f
}

// Verdict is the findings of all components, made by [NewVerdict]. The problem of the first says
// whether locks work. The others follow, worst first.
type Verdict []Finding

// NewVerdict orders findings, and drops the zero ones.
func NewVerdict(findings ...Finding) Verdict {
	v := slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return f.Name == "" })
	if len(v) == 0 {
		return nil
	}
	slices.SortStableFunc(v, func(a, b Finding) int { return cmp.Compare(b.Severity, a.Severity) })
	i := max(0, slices.IndexFunc(v, func(f Finding) bool { return f.Headline != "" || f.Severity >= NoNewLocks }))
	first := v[i]
	first.Problem = cmp.Or(first.Headline, sentences(first.Severity.Tone().String(), first.Problem))
	return slices.Insert(slices.Delete(v, i, i+1), 0, first)
}

// Severity is that of the worst finding.
func (v Verdict) Severity() (worst Severity) {
	for i := range v {
		worst = max(worst, v[i].Severity)
	}
	return worst
}

// Has reports whether the finding with this name is worse than [OK].
func (v Verdict) Has(name string) bool {
	return slices.ContainsFunc(v, func(f Finding) bool { return f.Name == name && f.Severity > OK })
}

// Summary joins the problems, and the actions.
func (v Verdict) Summary() Summary {
	problems, actions := []string{}, []string{v.noAction()}
	for i := range v {
		problems, actions = append(problems, v[i].Problem), append(actions, v[i].Detail, v[i].Action)
	}
	worst := v.Severity()
	return Summary{Tone: worst.Tone(), Sentence: sentences(problems...), Step: sentences(actions...), Ready: worst < Outage}
}

const nothingToDo = "Nothing to do."

func (v Verdict) noAction() string {
	if v.Severity() < Warning {
		return nothingToDo
	}
	return ""
}

// sentences joins texts, each once.
func sentences(texts ...string) string {
	var unique []string
	for _, text := range texts {
		if text != "" && !slices.Contains(unique, text) {
			unique = append(unique, text)
		}
	}
	return strings.Join(unique, " ")
}
