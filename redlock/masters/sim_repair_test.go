package masters

import (
	"slices"
	"testing"

	"redlock-proxy/redlock/internal/rules"
)

// TestSimulationNeedsRepair switches off one repair mechanism at a time, and counts the random
// schedules that fail only because of that.
func TestSimulationNeedsRepair(t *testing.T) {
	collectLess(t)
	for name, off := range map[string]func(*simConfig){
		"repair backlog": func(c *simConfig) { c.off.Heal = true },
		"scrub":          func(c *simConfig) { c.skip.scrub = true },
	} {
		t.Run(name, func(t *testing.T) {
			const want = 3
			found := 0
			for _, seed := range defaultSeeds() {
				intact := func(c *simConfig) {
					if c.format = formatOf(seed); name == "scrub" { // it finds what a dead proxy had in its backlog
						*c = simConfig{masters: c.masters, proxies: c.proxies, clients: c.clients, format: c.format, length: c.length, last: c.last, converges: true, deaths: true}
					}
				}
				if s := runSeed(seed, func(c *simConfig) { intact(c); off(c) }); len(s.faults) > 0 && len(runSeed(seed, intact).faults) == 0 {
					t.Logf("found with seed %d: %s", seed, s.faults[0])
					if found++; found == want {
						break
					}
				}
			}
			if found < want {
				t.Errorf("%d of %d schedules failed, want %d", found, catchSeeds, want)
			}
		})
	}
}

// TestSimulatedInvariantsNoticeBrokenRules switches a rule off, and wants the assertion at that point to fail.
func TestSimulatedInvariantsNoticeBrokenRules(t *testing.T) {
	for rule, run := range map[string]func(seed uint64) *sim{
		"an outcome needs the votes of a quorum": func(seed uint64) *sim {
			return runSeed(seed, func(c *simConfig) { c.off.Unknown = true })
		},
		"a grant is decided once": func(seed uint64) *sim {
			return keyspaceRaces(lockWorkload, nil)(seed, rules.Off{Noted: true})
		},
	} {
		seed := uint64(1)
		for seed <= catchSeeds && !slices.Contains(run(seed).violated, rule) {
			seed++
		}
		if seed > catchSeeds {
			t.Errorf("%d schedules did not violate %q", catchSeeds, rule)
		}
	}
}
