package forward

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/internal/tracking"
)

var errNoSink = fault.New(fault.Limit, "ERR "+fault.MaxClients)

// sink is the backend connection that stands for the target of REDIRECT. As on Redis, all clients that
// redirect to one target share it, so one PING follows the invalidations of them all. It speaks RESP3,
// whatever the target's version, and counts as a client of the proxy.
type sink struct {
	all    *sinks
	target tracking.Target
	conn   *data.Conn
	id     string          // the backend's ID of conn
	open   context.Context // ends with conn
	close  func()
	timer  syncTimer

	keepAliveBusy atomic.Bool
	sources       map[*feed]struct{} // guarded by all.mu
}

// sinks holds the sink of each target.
type sinks struct {
	mu       sync.Mutex // guards byTarget and each sink's sources
	byTarget map[tracking.Target]*sink
}

// join gives a feed the sink of its target, which it opens if necessary.
func (all *sinks) join(f *feed) *fault.Error {
	if all.add(f, nil) {
		return nil
	}
	opened, err := all.openSink(f.client.cfg, f.request.Target)
	if err != nil {
		return err
	}
	all.add(f, opened)
	if f.sink != opened { // another client was quicker
		opened.close()
	}
	return nil
}

// add makes a feed a source of its target's sink, or else of spare. It reports false if there is neither.
func (all *sinks) add(f *feed, spare *sink) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.byTarget[f.request.Target]
	if s == nil || s.conn.Lost() {
		if s = spare; s == nil {
			return false
		}
		if all.byTarget == nil {
			all.byTarget = map[tracking.Target]*sink{}
		}
		all.byTarget[s.target] = s
		s.target.AddFeed(s)
	}
	f.sink, s.sources[f] = s, struct{}{}
	return true
}

// leave undoes join. The last source closes the sink.
func (all *sinks) leave(f *feed) {
	s := f.sink
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(s.sources, f)
	if len(s.sources) > 0 {
		return
	}
	if all.byTarget[s.target] == s { // a lost sink may have a successor
		delete(all.byTarget, s.target)
	}
	s.target.RemoveFeed(s)
	s.close()
}

func (all *sinks) openSink(cfg *Config, target tracking.Target) (*sink, *fault.Error) {
	release, ok := cfg.ReserveClient()
	if !ok {
		return nil, errNoSink
	}
	conn, err := cfg.Redis.Connect(cfg.Context, 0, 3)
	if err != nil {
		release()
		return nil, backendError(err)
	}
	open, end := context.WithCancel(context.Background())
	s := &sink{all: all, target: target, conn: conn, open: open, sources: map[*feed]struct{}{}}
	s.close = sync.OnceFunc(func() {
		conn.OnPush(nil)
		conn.Close()
		release()
	})
	conn.OnPush(func(push []byte, ended bool) {
		s.relay(push)
		if ended {
			end()
		}
	})
	began := time.Now()
	id, err := conn.Ask([]string{"CLIENT", "ID"})
	if err != nil {
		s.close()
		return nil, backendError(err)
	}
	s.timer.observe(time.Since(began))
	s.id = strconv.Itoa(numberIn([]byte(id[0])))
	return s, nil
}

// relay passes a push message to the target. If that has left, it tells every source, because an
// invalidation does not say whose it is.
func (s *sink) relay(push []byte) {
	if push = invalidationOf(push); push == nil || s.target.Invalidate(push) {
		return
	}
	for _, f := range s.feeds() {
		f.client.reportBrokenRedirect(f.request)
	}
}

// invalidationOf returns what a push message of the backend invalidates, or nil if it is of another kind.
func invalidationOf(push []byte) []byte {
	switch {
	case push == nil: // it was too long, or the connection has ended
		return pipeline.Stale()
	case pipeline.IsInvalidation(push):
		return push
	}
	return nil
}

func (s *sink) feeds() []*feed {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	return slices.Collect(maps.Keys(s.sources))
}

// Sync implements [tracking.Feed].
func (s *sink) Sync() {
	if !s.timer.answeredInTime(s.ping) {
		for _, f := range s.feeds() {
			f.clearCache()
		}
	}
}

// Redirected implements [tracking.Feed].
func (*sink) Redirected() bool { return true }

func (s *sink) ping() bool { return ping(s.conn) }
