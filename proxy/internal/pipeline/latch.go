package pipeline

// latch is an event that happens once. Its channel is made on demand, because most connections never
// wait for it. It is guarded by the pipeline's mutex.
type latch struct {
	isSet  bool
	waited chan struct{}
}

func (l *latch) set() {
	if !l.isSet && l.waited != nil {
		close(l.waited)
	}
	l.isSet = true
}

// done returns a channel that is closed when the latch is set.
func (l *latch) done() <-chan struct{} {
	if l.waited == nil {
		if l.waited = make(chan struct{}); l.isSet {
			close(l.waited)
		}
	}
	return l.waited
}
