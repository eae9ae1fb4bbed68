package exec

import (
	"runtime/debug"
	"sync"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// A command that runs on real values changes only a private copy of them, so a panic can fail just
// that command. The keystore contains such a panic in the register, and runOutside elsewhere. Package
// pipeline contains one in a parser or on the model.

// panicPause is the shortest time between two logged stacks, because a client can repeat its command.
const panicPause = 10 * time.Second

// panicLog is the state of [Engine.logPanic].
type panicLog struct {
	mu      sync.Mutex
	next    time.Time
	omitted int
}

// logPanic logs a contained panic with its stack.
func (e *Engine) logPanic(err *resp.PanicError) {
	if omitted, due := e.panics.due(time.Now()); due {
		e.Logger.Error("panic while running a command; the command has failed; please report this bug", "error", err, "others_not_logged", omitted)
	}
}

// due reports whether a panic is to be logged, and how many were omitted before it.
func (l *panicLog) due(now time.Time) (omitted int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Before(l.next) {
		l.omitted++
		return 0, false
	}
	omitted, l.omitted, l.next = l.omitted, 0, now.Add(panicPause)
	return omitted, true
}

// runOutside runs a command on keys that will not be stored. A panic becomes its error reply.
func (e *Engine) runOutside(cmd *commands.Command, keys *keyspace.Keys, proto int) (ran commands.Ran) {
	defer func() {
		if value := recover(); value != nil {
			e.logPanic(&resp.PanicError{Value: value, Stack: debug.Stack()})
			ran = commands.Ran{Reply: resp.AppendError(nil, fault.Internal.Text), Cause: fault.Internal.Cause}
		}
	}()
	return cmd.RunOn(keys, proto)
}
