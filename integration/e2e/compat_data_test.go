package e2e

import (
	"fmt"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// TestDataOfEveryReleaseOpens lets the current build read, change, resynchronize and remove what
// each release has stored. The release only stores, and stops before the current build starts.
func TestDataOfEveryReleaseOpens(t *testing.T) {
	t.Parallel()
	states := rollbackTargets()
	states[harness.FirstRelease], states[harness.LastRelease] = firstReleaseState(), format4State()
	for commit, kinds := range states {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			openStoredData(t, commit, kinds)
		})
	}
}

func openStoredData(t *testing.T, commit string, kinds []storedState) {
	m, stored := startMasters(t, 3), inventory{kinds: kinds}
	read, unread := regrantedLock{key: "read before the resync"}, regrantedLock{key: "read after the resync"}
	old := startReady(t, releasedBinary(t, commit), m)
	waitRecords(t, m, fmt.Sprintf(`"op_timeout_ms":%d,`, opTimeout.Milliseconds())) // from the harness, before 0.5.0
	stored.store(t, old)
	hasFencing := commit != harness.FirstRelease
	if hasFencing {
		read.regrant(t, old, old)
		unread.regrant(t, old, old)
	}
	old.Kill()

	p := startReady(t, binary, m)
	stored.verify(t, p)
	if hasFencing {
		read.verify(t, p)
	}
	f := &fleet{masters: m, proxies: [2]*harness.Proxy{p, startReady(t, binary, m)}}
	for _, r := range m[:2] {
		f.wipe(t, r)
	}
	stored.verify(t, f.proxies[1])
	if hasFencing {
		if commit == harness.Format3Release {
			// Release 0.2.0 marks a fenced lock by the encoding of its string, which a resync
			// does not copy. As in that release, the holder then gets a new fencing token.
			unread.wantLargerToken(t, p)
		}
		for _, l := range []regrantedLock{read, unread} {
			l.verify(t, p)
			l.regrant(t, p, p)
			expect(t, dial(t, p.Addr), ":1", release(l.key, "mine")...)
		}
	}
	stored.removeLast(t, p)
	expect(t, dial(t, p.Addr), "[]", "KEYS", "*")
}

// TestBookkeepingOfAnOlderReleaseOpens lets the current build act on the bookkeeping keys and the
// unfinished work of release 0.7.0. The long tier also rolls them back, and covers earlier releases.
func TestBookkeepingOfAnOlderReleaseOpens(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t, harness.NoConsensusRelease)
	for _, tests := range []stateTests{unfinishedWorkTests(), bookkeepingTests(), markerTests(), membershipTests(), {"pins": keepPins}} {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, old, binary)
			})
		}
	}
}
