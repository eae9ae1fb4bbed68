package health

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/membership"
)

// changes writes how locks are to the log: one line for each change, for worse
// and for better, and again now and then while somebody has to do something.
type changes struct {
	log    *slog.Logger
	seen   troubles      // as it was at the last look, …
	seenAt time.Duration // … since this Clock time
	told   troubles      // nil: nothing was told yet
	toldAt time.Duration
	again  int // how often that was
}

// troubles are the masters that do not vote, or not on everything.
type troubles map[string]trouble

type trouble struct {
	cause membership.Cause
	since time.Duration // Clock time
}

func (t troubles) equal(o troubles) bool {
	return maps.EqualFunc(t, o, func(a, b trouble) bool { return a.cause == b.cause })
}

const (
	// lookEvery is how often the masters are looked at. What is over by the next
	// look is no news.
	lookEvery = 100 * time.Millisecond
	// connectPatience is how long a master may take to show what is the matter with
	// it: longer than connecting does.
	connectPatience = dial.Timeout + time.Second
	// startPatience is how long a proxy may be ahead of the masters that are started
	// with it.
	startPatience = time.Second
)

// remindAfter is how long after a change it is told again.
var remindAfter = [...]time.Duration{time.Minute, 10 * time.Minute, time.Hour}

// Log logs how masters are until ctx ends. masters returns them, the size of the
// quorum, and how many of them an operation needs.
func Log(ctx context.Context, log *slog.Logger, now func() time.Duration, masters func() (all []Master, size, need int, err error)) {
	h := changes{log: log}
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if all, size, need, err := masters(); err == nil && ctx.Err() == nil {
			h.look(now(), all, size, need)
		}
	}
}

// look writes a line if there is something to tell.
func (h *changes) look(now time.Duration, masters []Master, size, need int) {
	present, patience := make(troubles), time.Duration(0)
	for i := range masters {
		r := &masters[i]
		if r.Cause == membership.Pending {
			patience = connectPatience
		}
		if r.Cause != membership.NoCause && r.Cause != membership.NoMember {
			present[r.Name] = trouble{r.Cause, h.since(r.Name, now)}
		}
	}
	if h.seen == nil || !present.equal(h.seen) {
		h.seen, h.seenAt = present, now
		return
	}
	health := Of(masters, size, need)
	if h.told == nil && health.Tone == NoLocks {
		patience = max(patience, startPatience)
	}
	if now < h.seenAt+patience {
		return
	}
	switch {
	case h.told == nil || !present.equal(h.told):
		h.change(now, present, health)
	case health.Tone >= Act && now >= h.toldAt+h.pause():
		h.write(health, "", "for", (now - h.toldAt).Round(time.Minute))
		h.again++
	}
}

// since is when the trouble with a master began.
func (h *changes) since(name string, now time.Duration) time.Duration {
	for _, before := range []troubles{h.told, h.seen} {
		if t, known := before[name]; known {
			return t.since
		}
	}
	return now
}

// pause is how long after the change it is told again.
func (h *changes) pause() time.Duration {
	last := len(remindAfter) - 1
	return remindAfter[min(h.again, last)] * time.Duration(1+max(0, h.again-last))
}

// change tells how locks are now, and which masters are better.
func (h *changes) change(now time.Duration, present troubles, health Summary) {
	if better, after := h.better(now, present); better != "" {
		h.write(health, better, "after", after.Round(100*time.Millisecond))
	} else {
		h.write(health, "")
	}
	h.told, h.toldAt, h.again = present, now, 0
}

// better says of which masters the trouble is over, and how long the longest was. At a
// first start nobody has voted before.
func (h *changes) better(now time.Duration, present troubles) (text string, after time.Duration) {
	var vote, take []string
	for _, name := range slices.Sorted(maps.Keys(h.told)) {
		was := h.told[name]
		if _, still := present[name]; still {
			continue
		}
		after = max(after, now-was.since)
		switch was.cause {
		case membership.FirstStart, membership.HoldsKeys:
			return "", 0
		case membership.RefusesLocks, membership.RefusesWrites:
			take = append(take, name)
		default:
			vote = append(vote, name)
		}
	}
	return again(vote, "votes", "vote") + again(take, "accepts locks", "accept locks"), after
}

// again is what some masters do again, if there are any.
func again(names []string, one, several string) string {
	switch len(names) {
	case 0:
		return ""
	case 1:
		return names[0] + " " + one + " again. "
	}
	return listed(names) + " " + several + " again. "
}

func (h *changes) write(health Summary, news string, args ...any) {
	level := [...]slog.Level{Works: slog.LevelInfo, Heals: slog.LevelInfo, Act: slog.LevelWarn, NoLocks: slog.LevelError}[health.Tone]
	if health.Tone != Works {
		args = append(args, "what_to_do", health.Step)
	}
	h.log.Log(context.Background(), level, news+health.Sentence, args...)
}
