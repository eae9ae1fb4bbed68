package commands

import (
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
)

// Publication is a message that a script or a transaction publishes.
type Publication struct {
	Channel, Payload []byte
}

// maxPublications bounds how many messages one run publishes: each goes to
// every master.
const maxPublications = 256

// Publications are the messages that the command publishes, as the last Reply
// shows it. They are to be sent when that reply holds, and not before: somebody
// who is woken up too early finds the lock still held, and sleeps for as long as
// it may last. They must not be modified.
func (c *Command) Publications() []Publication { return c.plan.published }

// modelPublish notes a message. As in Redis a script that must not write must
// not publish either.
//
// How many receive it is asked once per script and channel, so that all runs of
// one EVAL see the same.
func modelPublish(m *machine, args [][]byte) (lua.Value, error) {
	channel, payload := args[1], args[2]
	if len(m.published) == maxPublications {
		return lua.Value{}, m.refuseFor(fault.Limit, "publishes more than %d messages", maxPublications)
	}
	const perMessage = 96
	if err := m.Charge(perMessage + len(channel) + len(payload)); err != nil {
		return lua.Value{}, err
	}
	m.published = append(m.published, Publication{channel, payload})
	return lua.Num(float64(m.receivers(channel))), m.Step(1)
}

// receivers is what PUBLISH returns.
func (m *machine) receivers(channel []byte) int64 {
	if m.env.Receivers == nil {
		return 0
	}
	n, asked := m.heard[string(channel)]
	if !asked {
		if m.heard == nil {
			m.heard = map[string]int64{}
		}
		n = m.env.Receivers(channel)
		m.heard[string(channel)] = n
	}
	return n
}
