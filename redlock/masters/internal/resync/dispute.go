package resync

import (
	"context"
	"hash/maphash"
	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/replica"
	"slices"
	"time"
)

// A key is unresolved if the sources dispute it, or if the target holds something else there.

const (
	// disputeTries is the least number of reads of an unresolved key before the master abstains on it.
	disputeTries = 8
	// In format 3 a key that changes hands quickly looks disputed in most reads, so it needs many.
	earlyRetryPause = 10 * time.Millisecond
	lateRetryPause  = 160 * time.Millisecond
)

// retry copies unresolved keys again until none is left.
func (x *resyncer) retry(ctx context.Context, source int, names []string) (err error) {
	began, p := x.Clock.Now(), pass{source: source, mode: replica.Overwrite}
	if x.Stage() >= stage.Converting && !x.Off.FirstRead { // format 3 overwrites a grant in place
		p.grants = newFirstRead()
	}
	for try := 0; len(names) > 0 && err == nil && !x.Off.Disputed; try++ {
		x.Meter.Differ(names)
		pause, again := earlyRetryPause, x.copyKeys
		if try >= disputeTries && x.Clock.Now()-began >= x.Times.Dispute() {
			pause, again = lateRetryPause, x.settle
		}
		if err = x.Tasks.Sleep(ctx, pause); err == nil {
			names, err = again(ctx, p, names)
		}
	}
	return err
}

// settle is copyKeys for keys that have stayed unresolved. It sweeps them first, because the
// target may have missed a release since the sweep, and abstains on what is left.
func (x *resyncer) settle(ctx context.Context, p pass, names []string) (unresolved []string, err error) {
	kept, err := x.sweepNow(ctx, p.source, names)
	if err != nil {
		return nil, err
	}
	if names, err = x.copyKeys(ctx, p, names); err != nil || x.Stage() < stage.Converting || x.Off.Abstain {
		return names, err
	}
	return x.abstain(ctx, p, names, kept)
}

// firstRead holds the grants that the first complete read of each key showed. A held lock that
// had the target's vote is among them. A later grant has its quorum without the target, so
// ignoring it is safe, and a key that only changes hands is not in dispute. Nil ignores nothing.
type firstRead struct {
	seed     maphash.Seed
	grants   map[string][]grantName
	complete map[string]bool
}

// grantName identifies a grant in little memory. A collision only makes a later grant count.
type grantName struct {
	token uint64 // a hash
	id    redlock.GrantID
}

func newFirstRead() *firstRead {
	return &firstRead{seed: maphash.MakeSeed(), grants: map[string][]grantName{}, complete: map[string]bool{}}
}

// filter notes the grant in a source's copy or, after the first read, removes a later one from it.
func (r *firstRead) filter(c *replica.Copy) {
	l := c.Lock()
	if r == nil || l == nil || l.Tag.IsPlaceholder() {
		return
	}
	name := grantName{maphash.String(r.seed, l.Value), l.Tag.ID}
	switch known := r.grants[c.Key]; {
	case !r.complete[c.Key]:
		r.grants[c.Key] = append(known, name)
	case slices.ContainsFunc(known, func(g grantName) bool { return g.token == name.token && g.id.Matches(name.id) }):
	case c.Record != nil:
		c.Frozen = nil
	default:
		*c = replica.Copy{Key: c.Key}
	}
}

// finish notes that these keys have been read from all sources.
func (r *firstRead) finish(names []string) {
	for i := 0; r != nil && i < len(names); i++ {
		r.complete[names[i]] = true
	}
}
