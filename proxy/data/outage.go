package data

import (
	"errors"

	"redlock-proxy/proxy/internal/outage"
	"redlock-proxy/redlock/dial"
)

// Outages says when commands should wait for the backend; see [Config.Wait]. It is for use within this module.
func (r *Redis) Outages() *outage.Tracker { return &r.outages }

// noteProbe records the state of a server that has answered the monitor.
func (m *monitor) noteProbe() {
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
