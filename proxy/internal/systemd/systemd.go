// Package systemd tells the service manager how a proxy is, if one has started this process
// and wants to hear of it (Type=notify).
//
// The proxy is ready when it listens, not when a quorum votes. Whether masters are there is
// not in its hands: a start that waited for them would run into the manager's timeout, be
// repeated, and tell nobody why. From the first moment on clients are answered, with an error
// that says which masters do not vote; systemctl status says the same.
package systemd

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// Manager is told of this process.
type Manager struct {
	status func() string // a line for systemctl status
	logger *slog.Logger
	done   sync.WaitGroup
	cancel context.CancelFunc
}

// statusEvery is how often the status is looked at.
const statusEvery = time.Second

// Notify says that the proxy is ready, and from then on how it is, in a line. It does
// nothing where no systemd listens.
func Notify(status func() string, logger *slog.Logger) *Manager {
	m := &Manager{status: status, logger: logger}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	now := status()
	if m.tell(daemon.SdNotifyReady + "\nSTATUS=" + now) {
		m.done.Go(func() { m.follow(ctx, now) })
	}
	return m
}

// Stop ends what [Notify] began.
func (m *Manager) Stop() {
	m.cancel()
	m.done.Wait()
}

// Stopping says that the proxy has begun to end. The drain is part of that, so
// TimeoutStopSec has to be longer.
func (m *Manager) Stopping(drain time.Duration) {
	status := "shutting down"
	if drain > 0 {
		status = "draining until " + time.Now().Add(drain).Format(time.TimeOnly)
	}
	m.tell(daemon.SdNotifyStopping + "\nSTATUS=" + status)
}

// follow tells when the status is not the one told last. It feeds the watchdog,
// too, right after it has read the state of the locks: a proxy in which that
// hangs is of no use.
func (m *Manager) follow(ctx context.Context, told string) {
	look, food := time.Tick(statusEvery), m.watchdog()
	for {
		select {
		case <-ctx.Done():
			return
		case <-look:
			if status := m.status(); status != told {
				told = status
				m.tell("STATUS=" + status)
			}
		case <-food:
			m.status()
			m.tell(daemon.SdNotifyWatchdog)
		}
	}
}

// watchdog ticks twice in the time that the manager allows; never, without one.
func (m *Manager) watchdog() <-chan time.Time {
	allowed, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		m.logger.Warn("systemd watchdog disabled", "error", err)
	}
	if err != nil || allowed <= 0 {
		return nil
	}
	return time.Tick(max(allowed/2, time.Millisecond))
}

// tell sends one message. It reports whether somebody listens.
func (m *Manager) tell(message string) bool {
	sent, err := daemon.SdNotify(false, message)
	if err != nil {
		m.logger.Warn("cannot notify systemd", "error", err)
	}
	return sent
}
