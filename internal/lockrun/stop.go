//go:build linux || darwin

package lockrun

import (
	"fmt"
	"syscall"
	"time"
)

const (
	// lingering is how long processes that the command left behind get to end by themselves, such
	// as a tee that copies its last output.
	lingering = 250 * time.Millisecond
	// dying is how long processes may exist after SIGKILL before they are reported.
	dying = 5 * time.Second
)

// stopping is the watchdog's progress in ending the job.
type stopping struct {
	terminated bool          // every process has had its SIGTERM
	killed     time.Duration // when the first SIGKILL was sent; see now
	stuck      bool          // survivors have been reported
}

// stop takes the next step after the command has ended or a deadline has passed. It reports whether
// the job is over.
func (w *watchdog) stop() bool {
	rest := w.job.members()
	if len(rest) == 0 && w.ended != 0 {
		return true
	}
	switch t := now(); {
	case t >= w.Kill:
		w.Expired = true
		if w.kill(rest) && w.ended != 0 {
			w.Survivors = describe(rest)
			return true
		}
	case t >= w.Term && !w.Expired:
		w.Expired, w.terminated = true, true
		signalAll(rest, syscall.SIGTERM)
	case w.ended != 0 && t >= w.ended+lingering:
		w.cleanUp(rest)
	}
	return false
}

// kill sends SIGKILL, and reports whether the first one has had enough time.
func (w *watchdog) kill(rest []process) (overdue bool) {
	if w.killed == 0 {
		w.killed = now()
	}
	if w.ended == 0 { // /proc may hide the command
		send(-w.job.command, syscall.SIGKILL)
	}
	signalAll(rest, syscall.SIGKILL)
	return now() >= w.killed+dying
}

// cleanUp stops what the command has left behind. The lock is held for as long as that takes.
func (w *watchdog) cleanUp(rest []process) {
	if !w.terminated {
		w.terminated = true
		if unaware := w.unaware(rest); len(unaware) > 0 {
			w.notify("the command has ended; stopping what it left running: %s", describe(unaware))
			signalAll(unaware, syscall.SIGTERM)
		}
	}
	if now() < w.ended+lingering+w.KillAfter {
		return
	}
	if w.killed == 0 {
		w.notify("killing what still runs %v after the command (--kill-after): %s", w.KillAfter, describe(rest))
	}
	if w.kill(rest) && !w.stuck {
		w.stuck = true
		w.notify("keeping the lock for what cannot be killed: %s", describe(rest))
	}
}

// unaware returns the processes that nobody has asked to stop. Many programs abandon a graceful
// shutdown at the second request.
func (w *watchdog) unaware(rest []process) (found []process) {
	if w.signaled && w.sent[syscall.SIGTERM] {
		return nil // a service manager has signaled every process
	}
	terminated := w.sent[syscall.SIGTERM] && !w.SignalCommand
	groupGotInterrupt := w.witnessed == sawCtrlC || w.sent[syscall.SIGINT] && !w.SignalCommand
	interrupted := w.Status.Signal() == syscall.SIGINT && groupGotInterrupt
	for _, p := range rest {
		if p.group == w.job.command {
			heedsInterrupt := p.pid != 0 && !p.ignoresInterrupt
			if terminated || interrupted && heedsInterrupt {
				continue
			}
			p.alone = p.alone || interrupted
		}
		found = append(found, p)
	}
	return found
}

func (w *watchdog) notify(format string, args ...any) {
	_ = post(w.link, event{Notice: fmt.Sprintf(format, args...)})
}
