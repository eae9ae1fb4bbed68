package data

import (
	"context"
	"errors"

	"redlock-proxy/internal/dial"
)

// WaitState reports whether the backend is usable, or else the window during which commands should wait
// for it, if there is one. Without [Config.DataWait], it reports neither.
func (r *Redis) WaitState() (usable bool, window context.Context) {
	if r.cfg.DataWait == 0 {
		return false, nil
	}
	return r.outages.State()
}

// noteProbe records the state of a server that has answered the monitor.
func (m *monitor) noteProbe() {
	m.noteContact()
	if m.last.replica || m.last.loading {
		m.outages.Down()
	} else {
		m.outages.Up()
	}
}

// noteFailure records a failed probe or dial. A client can notice an outage before the monitor does.
// If there is none, the next probe ends the wait.
func (r *Redis) noteFailure(err error) {
	_, refused := errors.AsType[*dial.Refusal](err)
	if refused || errors.Is(err, errProxy) || errors.Is(err, errMaster) {
		r.outages.Misconfigured()
	} else {
		r.outages.Down()
	}
}
