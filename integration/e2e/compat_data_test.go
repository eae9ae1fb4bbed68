package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// deployment is the flags of a release's proxies, and the state that they can store with them.
type deployment struct {
	flags []string
	kinds []storedState
}

func deploymentsByRelease() map[string]deployment {
	unique := storedLock("unique:lock", 0, "mine")
	unique.verify = slices.DeleteFunc(unique.verify, func(step string) bool {
		return strings.HasPrefix(step, "SET @ mine ") // the flag forbids the reuse of a token
	})
	format4 := deployment{[]string{"--unique-tokens", "unique:*"}, append(format4State(), unique)}
	consensus := deployment{
		slices.Concat(format4.flags, []string{"--consensus-keys", "consensus:*"}),
		slices.Concat(format4.kinds, []storedState{storedLock("consensus:lock", 0, "mine")}),
	}
	watched := deployment{consensus.flags, slices.Concat(consensus.kinds, []storedState{storedWatchedLock()})}
	firstFlags := []string{
		"--max-in-flight=512", "--write-timeout=20s", "--client-query-buffer-limit=64mb",
		"--client-output-buffer-limit=2mb", "--pubsub-output-buffer-limit=4mb",
	}
	return map[string]deployment{
		harness.FirstRelease:       {firstFlags, firstReleaseState()},
		harness.Format3Release:     {nil, format3State()},
		harness.Format4Release:     format4,
		harness.UnstampedRelease:   format4,
		harness.UnsealedRelease:    format4,
		harness.UnpinnedRelease:    format4,
		harness.NoConsensusRelease: format4,
		harness.NoHandoverRelease:  consensus,
		harness.UnanchoredRelease:  watched,
		harness.RDBPreambleRelease: watched,
		harness.DualFormatRelease:  watched,
		harness.LastRelease:        watched,
	}
}

// TestDataOfEveryReleaseOpens upgrades by stopping all proxies, as docs/upgrading.md describes.
// Two proxies of a release take every kind of lock that it has, and store other state. Two current
// proxies must then deny rivals, and let the holders extend and release, before and after a resync.
func TestDataOfEveryReleaseOpens(t *testing.T) {
	t.Parallel()
	for commit, d := range deploymentsByRelease() {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			openStoredData(t, startMasters(t, 3), commit, d)
		})
	}
}

// TestFormat3OfLaterReleasesOpens does the same for the releases that have both record formats.
// In format 3 they store grant IDs, and ignore --consensus-keys.
func TestFormat3OfLaterReleasesOpens(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	for commit, d := range deploymentsByRelease() {
		if format3StateByRelease()[commit] != nil || commit == harness.LastRelease {
			continue
		}
		d.kinds = slices.DeleteFunc(slices.Clone(d.kinds), needsFormat4)
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			m := startMasters(t, 3)
			bootstrapFormat3(t, commit, m).Kill()
			openStoredData(t, m, commit, d)
		})
	}
}

func needsFormat4(s storedState) bool {
	return slices.ContainsFunc(adoptedState(), func(adopted storedState) bool { return adopted.name == s.name })
}

func openStoredData(t *testing.T, m masters, commit string, d deployment) {
	f, stored := startFleetOn(t, m, releasedBinary(t, commit), d.flags...), inventory{kinds: d.kinds}
	waitRecords(t, f.masters, fmt.Sprintf(`"op_timeout_ms":%d,`, opTimeout.Milliseconds())) // from the harness, before 0.5.0
	killed, stopped := f.proxies[0], f.proxies[1]
	stored.store(t, killed)
	stored.store(t, stopped)
	read, unread := regrantedLock{key: "read before the resync"}, regrantedLock{key: "read after the resync"}
	hasty := regrantedLock{key: "fenced right after its grant"}
	hasFencing := commit != harness.FirstRelease
	if hasFencing {
		read.grantOnEveryMaster(t, killed, f.masters)
		unread.grantOnEveryMaster(t, killed, f.masters)
		hasty.regrant(t, killed, killed) // a master may miss its token
	}
	killed.Kill()
	stopGracefully(t, stopped)

	for i := range f.proxies {
		f.proxies[i] = startReady(t, binary, f.masters, d.flags...)
	}
	for generation, p := range f.proxies { // each generation meets the other proxy below
		stored.verifyGeneration(t, p, generation)
		if hasFencing {
			read.verify(t, p)
		}
	}
	stored.removeLast(t, f.proxies[0])

	for _, r := range f.masters[:2] {
		f.wipe(t, r)
	}
	p := f.proxies[0]
	stored.verify(t, f.proxies[1])
	if hasFencing {
		if commit == harness.Format3Release {
			// Release 0.2.0 marks a fenced lock by the encoding of its string, which a resync
			// does not copy. As in that release, the holder then gets a new fencing token.
			unread.wantLargerToken(t, p)
		}
		read.finish(t, f)
		unread.finish(t, f)
		hasty.wantTokenFrom(t, p, hasty.last)
		hasty.finish(t, f)
	}
	stored.removeLast(t, p)
	expect(t, dial(t, p.Addr), "[]", "KEYS", "*")
}

// grantOnEveryMaster acquires the lock, and stores its fencing token on every master. A proxy replies
// after a quorum, so the request for the token can reach the slowest master before the lock does.
// A token that one master has missed may change when another fails (docs/fencing.md).
func (l *regrantedLock) grantOnEveryMaster(t *testing.T, p *harness.Proxy, m masters) {
	t.Helper()
	expect(t, dial(t, p.Addr), "+OK", acquire(l.key, "mine", "600000")...)
	for _, r := range m {
		awaitReplyAt(t, ":1", r.Addr(), "EXISTS", l.key)
	}
	l.wantLargerToken(t, p)
	const stores = `for _, key in ipairs(redis.call('KEYS', '*' .. ARGV[1] .. '*')) do
		local value = redis.pcall('GET', key)
		if type(value) == 'string' and value:find(ARGV[2], 1, true) then return 1 end
	end
	return 0`
	for _, r := range m {
		awaitReplyAt(t, ":1", r.Addr(), "EVAL", stores, "0", l.key, fmt.Sprint(l.last))
	}
}

// finish checks that the lock is still held with its fencing token, and that the next grant gets
// a larger one. It leaves the lock free.
func (l *regrantedLock) finish(t *testing.T, f *fleet) {
	t.Helper()
	for _, p := range f.proxies {
		l.verify(t, p)
		c := dial(t, p.Addr)
		expect(t, c, "$-1", acquire(l.key, "rival", "600000")...)
		expect(t, c, ":1", extend(l.key, "mine", "600000")...)
	}
	l.regrant(t, f.proxies[0], f.proxies[1])
	expect(t, dial(t, f.proxies[0].Addr), ":1", release(l.key, "mine")...)
}
