package sentinel

import (
	"slices"
	"strings"

	"redlock-proxy/proxy/internal/discovery"
	"redlock-proxy/redlock/pubsub"
)

func (s *Sentinel) publishChanges(old, v *discovery.View) {
	if old == nil {
		s.log.Info("serving Sentinel clients", "name", s.name, "sentinel", v.Self.Sentinel, "announce", v.Self.Addr, "leader", v.Leader.Addr)
		return
	}
	if old.Leader.Addr != v.Leader.Addr {
		s.log.Info("directing Sentinel clients to another proxy", "from", old.Leader.Addr, "to", v.Leader.Addr)
		s.publishFailover(spaced(old.Leader.Addr), spaced(v.Leader.Addr))
	}
	before, _ := old.Sentinels()
	now, _ := v.Sentinels()
	for _, p := range now {
		if !slices.ContainsFunc(before, func(o discovery.Heartbeat) bool { return o.Sentinel == p.Sentinel }) {
			s.publish("+sentinel", "sentinel", p.ID, spaced(p.Sentinel), "@", s.name, spaced(v.Leader.Addr))
		}
	}
}

// publishFailover says that the master was down, and is up at another address. A drain needs the
// same events, because node-redis does not listen to +switch-master.
func (s *Sentinel) publishFailover(from, to string) {
	s.publish("+sdown", "master", s.name, from)
	s.publish("+odown", "master", s.name, from, "#quorum 1/1")
	s.publish("+switch-master", s.name, from, to)
	s.publish("-sdown", "master", s.name, to)
	s.publish("-odown", "master", s.name, to)
}

func (s *Sentinel) publish(channel string, words ...string) {
	s.events.Publish(pubsub.Topic{Name: channel}, strings.Join(words, " "), nil)
}

// spaced formats an address for an event.
func spaced(addr string) string {
	host, port := discovery.Split(addr)
	return host + " " + port
}
