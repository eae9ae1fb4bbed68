package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/masters"
)

// What people are shown in lines, by REDLOCK STATUS, LOCKS, FAILURES, OVERRUNS and
// CONTENDED.

// How many lines there may be of these.
const (
	MostFailures  = failuresKept
	MostContended = contendedSets * contendedPlaces
)

// LocksTable reads the locks of a database, the first n whose keys fit.
func (j *Journal) LocksTable(ctx context.Context, db int, f masters.KeyFilter, n int) ([]string, error) {
	seen, err := j.listLocks(ctx, db, f, n)
	if err != nil {
		return nil, err
	}
	j.completeHolders(&seen)
	return table(surveySummary(&seen.Survey), "KEY\tTOKEN\tTTL\tMASTERS\tSTATE\tFENCE\tAGE\tWAITING\tHOLDER", func(row func(cells ...any)) {
		for _, l := range seen.Locks {
			shown, fence := seen.shown(&l), "-"
			if l.Fence > 0 {
				fence = strconv.FormatInt(l.Fence, 10)
			}
			h := seen.holders[l.Key]
			if h == nil && isData(&l) && l.Agreed == masters.Majority {
				shown.State = "stored"
			}
			age := cmp.Or(h.age(time.Now()), "unknown")
			row(quote(shown.Key), shown.Token, shown.TTL, shown.Copies, shown.State, fence, age, dash(j.waiting(db, l.Key)), h.text())
		}
	}), nil
}

// FailuresTable is the last n things that failed or were refused, on all proxies.
func (j *Journal) FailuresTable(n int) []string {
	others, gap := j.askReports(n)
	return failuresTable("failures and rejections, newest first", j.report(n, "", others).Failures, n, gap)
}

// OverrunsTable is the last n locks that their holders used after their end, on all proxies.
func (j *Journal) OverrunsTable(n int) []string {
	others, gap := j.askReports(n)
	return failuresTable("locks released or extended after their expiry, newest first", j.report(n, "", others).Overruns, n, gap)
}

func failuresTable(what string, all []failureRow, n int, gap string) []string {
	last := all[:min(n, len(all))]
	return table(fmt.Sprintf("%s: %d%s", what, len(last), gap), "TIME\tTIMES\tREASON\tCOMMAND\tKEY\tCLIENT\tTEXT", func(row func(cells ...any)) {
		for _, f := range last {
			row(f.At.UTC().Format(time.RFC3339), f.Times, f.Reason, f.Kind, f.Key, f.Client, f.Text)
		}
	})
}

// ContendedTable is the n keys that were denied most, on all proxies together.
func (j *Journal) ContendedTable(n int) []string {
	others, gap := j.askReports(MostContended)
	top := mostContended(j.report(MostContended, "", others).Contended, n)
	return table(fmt.Sprintf("most contended keys in the last one to two minutes: %d%s", len(top), gap), "DENIED\tDB\tKEY", func(row func(cells ...any)) {
		for _, k := range top {
			row(k.denials(), k.DB, k.Key)
		}
	})
}

// MastersTable is REDLOCK STATUS: the health summary, the action to take, the masters, and last
// the proxies.
func (j *Journal) MastersTable() []string {
	proxies := j.startListingProxies()
	verdict, reports := j.Verdict(), j.cfg.Locks.Report()
	health := verdict.Summary()
	lines := append([]string{OneLine(health.Sentence)}, table(OneLine(health.Step)+"\n", "MASTER\tSTATE\tSERVER\tLATENCY\tWRITES\tWHY", func(row func(cells ...any)) {
		for _, r := range reports {
			state, latency, writes, why := r.State, "-", "-", r.Reason
			if sharedReason(&r, reports, verdict) {
				why = "see above"
			}
			if !r.Votes && r.For >= time.Second {
				state += " for " + r.For.Round(time.Second).String()
			}
			if r.Votes {
				latency = r.Latency.Round(10 * time.Microsecond).String()
			}
			if r.WriteLatency > 0 {
				writes = r.WriteLatency.Round(10 * time.Microsecond).String()
			}
			if r.Owed > 0 {
				why = strings.TrimPrefix(why+"; "+owed(&r), "; ")
			}
			row(r.Name, state, dash(r.Server), latency, writes, dash(why))
		}
	})...)
	_, upgrade := upgradeState(j.cfg.Locks)
	for _, paragraph := range [][]string{
		{memoryLine(reports)}, {j.stopLine(verdict)}, {upgrade}, j.dataLines(verdict), {j.misuseLine()}, {j.outlook(verdict)}, {j.lockEventsLine()},
		(<-proxies).lines(),
	} {
		if cmp.Or(paragraph...) != "" {
			lines = append(append(lines, ""), paragraph...)
		}
	}
	return lines
}

// dataLines are about what is no lock.
func (j *Journal) dataLines(v health.Verdict) (lines []string) {
	if j.cfg.Data == nil {
		return nil
	}
	if state, _ := j.cfg.Data.State(); !v.Has(finding.DataBackend) {
		lines = []string{OneLine(state)}
	}
	if _, strays := j.cfg.Data.Strays(); strays != "" {
		lines = append(lines, OneLine(strays))
	}
	for _, line := range j.trialLines() {
		lines = append(lines, OneLine(line))
	}
	return lines
}

// trialLines describes the dry run, or returns nil if there is none.
func (j *Journal) trialLines() []string {
	if j.cfg.Data == nil {
		return nil
	}
	lines := j.cfg.Data.TrialLines()
	if len(lines) == 0 {
		return nil
	}
	const afterTitle = 1
	return slices.Insert(lines, afterTitle, j.refusals.lines()...)
}

// owed is what the master is owed.
func owed(r *health.Master) string {
	if r.Owed == 1 {
		return "repair backlog: 1 key, oldest " + wholeSeconds(r.OwedFor)
	}
	return fmt.Sprintf("repair backlog: %d keys, oldest %s", r.Owed, wholeSeconds(r.OwedFor))
}

// table is a summary, and the lines of a table.
func table(summary, head string, fill func(row func(cells ...any))) []string {
	var b strings.Builder
	b.WriteString(summary + "\n")
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, head)
	fill(func(cells ...any) {
		words := make([]string, len(cells))
		for i, cell := range cells {
			words[i] = OneLine(fmt.Sprint(cell))
		}
		fmt.Fprintln(w, strings.Join(words, "\t"))
	})
	w.Flush()
	lines := strings.Split(strings.TrimRight(b.String(), "\n"), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return lines
}

// shownLock is a lock as people are shown it.
type shownLock struct {
	Key, Token, TTL, Copies, State string
}

func (list *lockList) shown(l *masters.SurveyedLock) shownLock {
	shown := shownLock{Key: string(shown([]byte(l.Key))), Token: list.tokens[l.Token].mask, TTL: "none",
		Copies: fmt.Sprintf("%d/%d", l.Copies, list.Masters), State: [...]string{"held", "undecided", "no majority"}[l.Agreed]}
	if l.TTL >= 0 {
		shown.TTL = shortTime(l.TTL)
	}
	if l.Disputed {
		shown.State = "disputed"
	}
	switch {
	case l.Copies == 0: // only a placeholder is left
		shown.Token, shown.TTL = "-", "-"
	case l.NoString:
		shown.Token = "-"
	case l.Values > 1:
		shown.State += fmt.Sprintf(", %d tokens", l.Values)
	}
	return shown
}

// surveySummary says, in a line, what a survey saw.
func surveySummary(seen *masters.Survey) string {
	text := fmt.Sprintf("%d of %d masters read, keys: %d", seen.Answered, seen.Masters, len(seen.Locks))
	if seen.More {
		text += ", list truncated"
	}
	if !seen.Voting {
		text += "; NO QUORUM: lock states are unconfirmed"
	}
	for _, m := range seen.Missing {
		text += "; not read: " + m
	}
	return text
}

// denials is the count, with its least if that is another.
func (k *contendedCount) denials() string {
	if k.Surplus == 0 {
		return strconv.FormatUint(k.Count, 10)
	}
	return fmt.Sprintf("%d..%d", k.Count-k.Surplus, k.Count)
}

// dash is a cell that may be empty.
func dash(s string) string { return cmp.Or(OneLine(s), "-") }

// OneLine replaces line breaks and tabs: what masters say is shown in lines and
// tables.
func OneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '\r' || r == '\n' || r == '\t' {
			return ' '
		}
		return r
	}, s)
}

// keyOrDash is quote for a cell that may have no key.
func keyOrDash(key string) string {
	if key == "" {
		return "-"
	}
	return quote(key)
}

// quote is a key as redis-cli would print it, if it is not plain text.
func quote(key string) string {
	if key != "" && utf8.ValidString(key) && !strings.ContainsFunc(key, func(r rune) bool {
		return unicode.IsSpace(r) || !unicode.IsPrint(r) || r == '"'
	}) {
		return key
	}
	return strconv.Quote(key)
}

// shortTime is a duration with two or three digits that matter.
func shortTime(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%dms", d.Milliseconds())
	case d < time.Minute:
		return fmt.Sprintf("%.1fs", d.Truncate(100*time.Millisecond).Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%.1fd", d.Hours()/24)
}

// wholeSeconds is shortTime for what is known to the second.
func wholeSeconds(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%ds", int(d.Seconds()))
	}
	return shortTime(d)
}
