package masters

import (
	"context"
	"errors"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/masters/internal/resync"
	"redlock-proxy/redlock/membership"
	"time"
)

// One proxy at a time resynchronizes a master. The lease is the attempt's marker on that master.
// Its timing only saves work: a takeover deletes the marker, and every write requires it.

const (
	leaseRenewal = 250 * time.Millisecond
	leasePoll    = 100 * time.Millisecond
	// renewalTrips is how many round trips a renewal may queue behind copies.
	renewalTrips = 50
)

// resyncLease is the lease of one attempt.
type resyncLease struct {
	s      *reconciler
	to     peer
	marker string
	meter  *meter
}

// resyncWithLease runs one attempt and returns how many keys it copied. While another proxy holds
// the lease, it shows that proxy's progress and returns replica.ErrLeased.
//
// A failed attempt releases the lease. After a success the admission deletes it, and ctx ends
// before that is written.
func (s *reconciler) resyncWithLease(ctx context.Context, r *restoration, to peer, sources []peer) (int64, error) {
	l, err := s.takeLease(ctx, r, to, sources)
	if err != nil {
		return 0, err
	}
	attempt, end := context.WithCancelCause(ctx)
	s.tasks.Start(func() { l.keep(attempt, end) })
	err = s.copyPatterns(attempt, l.marker, to, sources) // first, because the resync ends by vouching for the sources
	if err == nil {
		err = resync.Run(attempt, s.newJob(r, to, sources, l.meter))
	}
	if err == nil {
		err = l.renew(attempt)
	}
	if err != nil {
		end(err)
		s.marked(r, "")
		_ = to.IO().ReleaseLease(context.WithoutCancel(ctx), l.marker) // otherwise it is taken over
		return 0, context.Cause(attempt)
	}
	return l.meter.Add(0), nil
}

func (s *reconciler) takeLease(ctx context.Context, r *restoration, to peer, sources []peer) (*resyncLease, error) {
	marker := s.newMarker()
	other, err := to.IO().TakeLease(ctx, replica.Guard{Record: s.recordOf(r), Marker: marker}, s.times().ResyncTakeover()+renewalTrips*to.u.snapshot().latency)
	note := resyncNote
	if errors.Is(err, replica.ErrLeased) && other.Note != "" {
		note = other.Note
	}
	to.u.stall.advance(s.clock.Now(), other.Pages)
	s.progress(r, membership.Resynchronises, note)
	if err != nil {
		return nil, err
	}
	s.marked(r, marker)
	m := newMeter(s, r, to, sources)
	m.pages.Store(other.Pages) // or a takeover would look like a stall
	return &resyncLease{s, to, marker, m}, nil
}

// keep renews the lease until the attempt ends. It ends an attempt that has lost the lease.
func (l *resyncLease) keep(attempt context.Context, end context.CancelCauseFunc) {
	for l.s.tasks.Sleep(attempt, leaseRenewal) == nil {
		if err := l.renew(attempt); errors.Is(err, replica.ErrUnmarked) {
			end(err)
		}
	}
}

func (l *resyncLease) renew(ctx context.Context) error {
	return l.to.IO().RenewLease(ctx, l.marker, l.meter.progress())
}
