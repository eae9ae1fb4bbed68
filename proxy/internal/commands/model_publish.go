package commands

import (
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock/pubsub"
)

// Publication is a message that a script or a transaction publishes.
type Publication struct {
	Channel, Payload []byte
	Shard            bool
}

// Topic returns the channel of the message.
func (p Publication) Topic() pubsub.Topic {
	return pubsub.Topic{Name: string(p.Channel), Shard: p.Shard}
}

// maxPublications bounds how many messages one run publishes: each goes to
// every master.
const maxPublications = 256

// Publications are the messages that the command publishes, as the last Reply
// shows it. They are to be sent when that reply holds, and not before: somebody
// who is woken up too early finds the lock still held, and sleeps for as long as
// it may last. They must not be modified.
func (c *Command) Publications() []Publication { return c.plan.published }

func modelPublish(m *machine, args [][]byte) (lua.Value, error) {
	return m.publish(Publication{Channel: args[1], Payload: args[2]})
}

func modelShardPublish(m *machine, args [][]byte) (lua.Value, error) {
	if m.env.lacksShardChannels() {
		return lua.Value{}, m.Refuse("calls 'SPUBLISH', but the data backend has no shard channels")
	}
	return m.publish(Publication{Channel: args[1], Payload: args[2], Shard: true})
}

func (e *Env) lacksShardChannels() bool { return e.LacksShardChannels != nil && e.LacksShardChannels() }

// publish notes a message. As in Redis a script that must not write must
// not publish either.
//
// How many receive it is asked once per script and channel, so that all runs of
// one EVAL see the same.
func (m *machine) publish(p Publication) (lua.Value, error) {
	to := p.Topic()
	if to.IsReserved() {
		return lua.Value{}, m.refuseFor(fault.Client, "publishes to a reserved channel")
	}
	if len(m.published) == maxPublications {
		return lua.Value{}, m.refuseFor(fault.Limit, "publishes more than %d messages", maxPublications)
	}
	const perMessage = 96
	if err := m.Charge(perMessage + len(p.Channel) + len(p.Payload)); err != nil {
		return lua.Value{}, err
	}
	m.published = append(m.published, p)
	return lua.Num(float64(m.receivers(to))), m.Step(1)
}

// receivers is what PUBLISH returns.
func (m *machine) receivers(channel pubsub.Topic) int64 {
	if m.env.Receivers == nil {
		return 0
	}
	n, asked := m.heard[channel]
	if !asked {
		if m.heard == nil {
			m.heard = map[pubsub.Topic]int64{}
		}
		n = m.env.Receivers(channel)
		m.heard[channel] = n
	}
	return n
}
