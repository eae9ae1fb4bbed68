package pipeline

import (
	"runtime/debug"
	"time"

	"redlock-proxy/proxy/internal/status"
	"redlock-proxy/resp"
)

// A panic while parsing a command or building its reply is contained: the connection is
// closed and its unanswered jobs are abandoned. A panic in the engine or the writer may
// leave mutexes locked, so it ends the process, which masters and clients tolerate.

// RecoverReader must be deferred by the reader. It contains a panic if that is safe.
func (p *Pipeline) RecoverReader() {
	value := recover()
	if value == nil {
		return
	}
	p.LogPanic(&resp.PanicError{Value: value, Stack: debug.Stack()})
	if p.critical || !p.lockWithin(time.Second) {
		panic(value)
	}
	lost := p.withdraw()
	p.mu.Unlock()
	abandon(lost)
	p.Kill()
}

// RecoverReply must be deferred by code that builds a reply, on any goroutine.
func (p *Pipeline) RecoverReply() {
	if value := recover(); value != nil {
		p.LogPanic(&resp.PanicError{Value: value, Stack: debug.Stack()})
		go p.Kill() // the engine may be waiting for this goroutine
	}
}

// LogPanic counts and logs a contained panic.
func (p *Pipeline) LogPanic(err *resp.PanicError) {
	p.cfg.Journal.CutOff(p.owner, status.CutPanic, "panic while serving a command; closed the connection; please report this bug", err)
}

// lockWithin locks the mutex, unless the panicking goroutine seems to hold it.
func (p *Pipeline) lockWithin(timeout time.Duration) bool {
	for start := time.Now(); !p.mu.TryLock(); time.Sleep(time.Millisecond) {
		if time.Since(start) > timeout {
			return false
		}
	}
	return true
}
