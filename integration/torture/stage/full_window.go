//go:build linux

package stage

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	// smallestWindow is the fewest batches that a proxy keeps in flight to a master that is not nearby.
	smallestWindow = 6
	// criticalFsync is the fsync time above which four of them exceed a default round.
	criticalFsync = 250 * time.Millisecond
)

// FullWindow reports whether a command on a key, which a client sent to a proxy at some time, missed
// its quorum because the proxy held it behind a full window of batches. It needs [Config.SlowDisk].
//
// MONITOR shows a call only after its fsync, which ends after the command has failed.
// FullWindow therefore waits for up to a second.
func (s *Stage) FullWindow(proxy int, key string, sent time.Time) bool {
	return harness.Eventually(time.Second, func() error {
		others := 0
		for i, m := range s.Masters {
			calls, found := m.Server().monitor.callsUntil(key, sent, s.Proxies[proxy].Networks[i].Carries)
			if !found || !waitedForWindow(calls) {
				others++
			}
		}
		if others > len(s.Masters)/2 {
			return errors.New("a majority shows no full window")
		}
		return nil
	}) == nil
}

// call is a script that a master executed for a batch. Its reply left together with its line in MONITOR.
type call struct{ executed, answered time.Time }

// callsUntil returns the calls of one proxy that were answered after some time, up to its first on a key.
func (m *monitor) callsUntil(key string, after time.Time, fromProxy func(addr string) bool) (calls []call, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	running := false // the current script is the last of calls
	for _, e := range m.lines {
		if !e.at.After(after) {
			continue
		}
		switch client, command := splitLine(e.line); {
		case client != "lua":
			if running = strings.HasPrefix(command, `"EVALSHA" `) && fromProxy(client); running {
				calls = append(calls, call{time.Unix(0, 0).Add(stampOf(e.line)), e.at})
			}
		case running && strings.Contains(command, strconv.Quote(key)):
			return calls, true
		}
	}
	return nil, false
}

// waitedForWindow reports whether the last call was sent only after a window of earlier ones had been
// answered. The master then spent a whole fsync without a call of this proxy, and another on the call.
func waitedForWindow(calls []call) bool {
	last := calls[len(calls)-1]
	fsync := last.answered.Sub(last.executed)
	ahead := slices.IndexFunc(calls, func(c call) bool { return last.executed.Sub(c.executed) <= fsync/2 })
	if fsync < criticalFsync || ahead < smallestWindow {
		return false
	}
	return last.executed.Sub(calls[ahead-1].executed) > fsync*3/2
}
