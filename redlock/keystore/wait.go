package keystore

import (
	"sync"
	"time"

	"redlock-proxy/redlock/register"
)

// waits holds what waits for intents to go away. One reader polls for each intent.
type waits struct {
	mu sync.Mutex
	on map[awaited]*wait
}

type awaited struct {
	group string
	id    uint64
}

type wait struct {
	awaited
	intent *intent
	since  time.Duration
	resume []func() // guarded by waits.mu
}

// await calls resume when an intent seems to be gone from a group, or cannot be read.
func (s *Store) await(group string, in *intent, resume func()) {
	key := awaited{group, in.ID}
	s.waits.mu.Lock()
	w, polled := s.waits.on[key]
	if !polled {
		w = &wait{awaited: key, intent: in, since: s.now()}
		s.waits.on[key] = w
	}
	w.resume = append(w.resume, resume)
	s.waits.mu.Unlock()
	if !polled {
		s.pause(w, 0)
	}
}

// wake resumes what waits for an intent.
func (s *Store) wake(group string, id uint64) {
	s.waits.mu.Lock()
	w := s.waits.on[awaited{group, id}]
	delete(s.waits.on, awaited{group, id})
	s.waits.mu.Unlock()
	if w != nil {
		for _, resume := range w.resume {
			resume()
		}
	}
}

// pause schedules the next poll. The store's own transactions wake their waiters directly.
func (s *Store) pause(w *wait, roundTrip time.Duration) {
	d := s.jitter(roundTrip + (s.now()-w.since)/4)
	if s.runs(w.intent) {
		d += s.times.Step()
	}
	s.r.Clock.AfterFunc(d, func() { s.poll(w) })
}

func (s *Store) poll(w *wait) {
	s.waits.mu.Lock()
	waiting := s.waits.on[w.awaited] == w
	s.waits.mu.Unlock()
	if !waiting {
		return
	}
	sent, own := s.now(), s.runs(w.intent)
	s.submit(&register.Op{Group: []byte(w.group), ReadOnly: true, Peeks: true}, func(g *group) register.Result {
		if !g.reservedFor(w.id) {
			return unchanged(nil)
		}
		return g.blocked()
	}, func(r register.Result, _ error) {
		switch _, reserved := r.Reply.(*intent); {
		case !reserved:
			s.wake(w.group, w.id)
		case !own && s.now()-w.since > s.times.IntentLease(s.writes.Get()):
			s.resolve(w.group, w.intent, func(error) { s.wake(w.group, w.id) })
		default:
			s.pause(w, s.now()-sent)
		}
	})
}
