package proxy

import "time"

// parkAfter is how long a connection has to be silent for its reader to be parked.
const parkAfter = 3 * time.Second

const (
	parkTogether = 16 // readers that are woken at once; each costs some 15 µs
	parkPause    = time.Millisecond
)

// park makes the readers of silent connections go on waiting in new goroutines.
// A goroutine begins with a stack of 2 KB, which is just enough to wait. To serve
// a command takes 4 KB, and of those Go gives nothing back: it halves a stack of
// which less than a quarter is used, and there a reserve of 800 bytes counts.
//
// Each reader that is woken has served a command since the last time.
func (s *Server) park(now time.Time) {
	woken := 0
	for _, sess := range s.list() {
		if !sess.grown.Load() || sess.Silence(now) < parkAfter {
			continue
		}
		sess.park()
		if woken++; woken%parkTogether == 0 {
			time.Sleep(parkPause) // who does have something to do comes first
		}
	}
}

// park wakes the reader, unless it has ended: then [session.linger] may be reading.
func (s *session) park() {
	s.grown.Store(false)
	s.pipeline.WakeReader()
}
