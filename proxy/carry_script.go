package proxy

import (
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/exec"
	"redlock-proxy/proxy/internal/pipeline"
)

// discoverKeys repeats a script until all keys that it uses have been carried. Each run is routed
// again, because the migration may have ended or turned back. It reports whether to read on.
func (s *session) discoverKeys(slot *pipeline.Slot, cmd redcon.Command, following int) bool {
	defer s.data.EndDiscovery()
	run := func(env *commands.Env) {
		s.locks.Run(&exec.Command{Slot: slot, Args: cmd.Args, Env: env, Read: time.Now()})
	}
	for s.data.Discovers() {
		if repeat, usable := s.data.Discover(slot, *s.env, run); !repeat {
			return usable
		}
		s.locks.Served()
		if !s.routeAndAdmit(descriptor.For(cmd.Args), cmd, following) {
			return false
		}
		slot = s.pipeline.Append(pipeline.SizeOf(cmd.Args), s.Proto)
		slot.Args = cmd.Args
		s.applyRoute(slot)
		if s.data.ToData() && s.deniedOnData(slot, cmd.Args) || s.data.Serve(slot, cmd) {
			return true
		}
	}
	run(s.env)
	return true
}
