package pipeline

import (
	"slices"
	"sync"

	"redlock-proxy/proxy/internal/tracking"
)

// Redis writes an invalidation and a later grant to one socket, so a lock's new holder never uses a
// cached value that the previous holder has changed. Here the two come from different servers.
// A reply or message that can reveal another client's progress therefore waits for a sync of the
// client's feeds, and then follows the invalidations that are queued. The sync must begin after the
// outcome is known, because the previous holder can write while an acquire is on its way.
//
// The wait precedes the claim, so it counts against a grant's validity. It delays only the reply:
// later jobs on the same keys start as usual.

// feeds are the feeds of one connection, and the output that waits for their next sync. The
// pipeline's mutex guards them.
type feeds struct {
	all      []tracking.Feed // replaced, never modified
	syncing  bool            // [Pipeline.syncWaiting] is running
	slots    []*Slot
	messages []message
}

// AddFeed makes replies and messages wait for a feed. Any goroutine may call it.
func (p *Pipeline) AddFeed(f tracking.Feed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.feeds == nil {
		p.feeds = new(feeds)
	}
	if !slices.Contains(p.feeds.all, f) {
		p.feeds.all = append(slices.Clip(p.feeds.all), f)
	}
}

// RemoveFeed undoes [Pipeline.AddFeed].
func (p *Pipeline) RemoveFeed(f tracking.Feed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.feeds != nil {
		p.feeds.all = slices.DeleteFunc(slices.Clone(p.feeds.all), func(other tracking.Feed) bool { return other == f })
		p.dropUnusedFeeds()
	}
}

// AwaitInvalidations syncs the feeds now, so that [Slot.Complete] does not delay the reply. The
// command's outcome must be known.
func (s *Slot) AwaitInvalidations() {
	var all []tracking.Feed
	s.p.mu.Lock()
	s.synced = true
	if s.p.feeds != nil {
		all = s.p.feeds.all
	}
	s.p.mu.Unlock()
	syncAll(all)
}

// AwaitMessages waits for the messages that a sync holds back, and reports whether the connection is
// usable. Reader only.
func (p *Pipeline) AwaitMessages(proto int) bool {
	p.mu.Lock()
	syncing := p.feeds != nil && p.feeds.syncing
	p.mu.Unlock()
	if !syncing {
		return true
	}
	p.Append(0, proto).Complete() // an empty reply, which follows them
	return p.AwaitEmpty()
}

func syncAll(all []tracking.Feed) {
	var syncs sync.WaitGroup
	for _, f := range all {
		syncs.Go(f.Sync)
	}
	syncs.Wait()
}

// syncWaiting releases the waiting output. All output that has gathered during one sync shares the next.
func (p *Pipeline) syncWaiting() {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.feeds
	for len(f.slots)+len(f.messages) > 0 {
		all := f.all
		slots := f.slots
		messages := f.messages
		f.slots, f.messages = nil, nil
		p.mu.Unlock()
		syncAll(all)
		p.mu.Lock()
		if p.dead {
			return
		}
		for _, s := range slots {
			s.syncs--
			s.follows = p.lastInvalidation
		}
		p.pushes = append(p.pushes, messages...)
		if p.tryWriteLock() {
			go p.write(allBatches)
		}
	}
	f.syncing = false
	p.dropUnusedFeeds()
}

// The mutex is held in all functions below.

func (p *Pipeline) dropUnusedFeeds() {
	if len(p.feeds.all) == 0 && !p.feeds.syncing {
		p.feeds = nil
	}
}

func (p *Pipeline) startSync() {
	if !p.feeds.syncing {
		p.feeds.syncing = true
		go p.syncWaiting()
	}
}

// followInvalidations orders the reply of a completed slot after the invalidations of all earlier writes.
func (s *Slot) followInvalidations() {
	p := s.p
	s.follows = p.lastInvalidation
	switch {
	case p.feeds == nil: // the client caches no data
	case s.synced: // see AwaitInvalidations
	case s.job != nil && !s.job.HasNews(): // the reply reveals no further progress of other clients
	case s.Renews: // a holder must learn of its loss at once
		s.clearsCache = true
	case s.offered: // its lock expired before the claim, and another wait could do that again
		s.clearsCache, s.changed = true, true
	default:
		s.syncs++
		p.feeds.slots = append(p.feeds.slots, s)
		p.startSync()
	}
}

// followReceived is followInvalidations for the start of a reply of the data backend. That needs a sync only
// if a migration has its locks there, and the invalidations arrive on another connection.
func (s *Slot) followReceived(whole bool) {
	f := s.p.feeds
	redirected := f != nil && slices.ContainsFunc(f.all, tracking.Feed.Redirected)
	s.follows = s.p.lastInvalidation
	if redirected && whole && s.usesLocks() {
		s.followInvalidations()
	}
}

// pushSynced queues messages after the invalidations of all earlier writes.
func (p *Pipeline) pushSynced(messages ...message) {
	if p.feeds == nil {
		p.pushes = append(p.pushes, messages...)
	} else if len(messages) > 0 {
		p.feeds.messages = append(p.feeds.messages, messages...)
		p.startSync()
	}
}

// isDue reports whether the slot's reply may be written after the messages that have left the queue.
// It cannot wait for an invalidation that must itself follow a later reply.
func (s *Slot) isDue() bool {
	if !s.ready || s.syncs > 0 {
		return false
	}
	return !s.overtakesInvalidation() || s.p.pushes[0].after > s.seq
}

func (s *Slot) overtakesInvalidation() bool { return s.follows > s.p.dequeued }

// usesLocks reports whether the reply is about lock keys.
func (s *Slot) usesLocks() bool { return s.job != nil || s.Term != nil }
