package masters

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/membership"
)

// When --consensus-keys is turned on, the register adopts each matching lock at its next command.
// That needs memory although no client has taken another lock, so status warns in advance.

const (
	adoptionBytes  = 750 // by which an adoption raises used_memory, with a token of 36 bytes
	adoptionPeriod = 5 * time.Second
)

// watchUnadopted keeps an estimate of the Redlock strings that match some patterns, until ctx ends.
func (d *database) watchUnadopted(ctx context.Context, keys patterns) {
	s := d.reconciler
	limited := func(p peer) bool { return p.u.snapshot().usage.Limit > 0 }
	for pause := time.Second; len(keys) > 0 && s.tasks.Sleep(ctx, pause) == nil; pause = adoptionPeriod {
		r := s.roster()
		if s.keyRules.twoMasters() || r.keyCount() == 0 || !slices.ContainsFunc(r.peers, limited) {
			d.unadopted.Store(0)
		} else if share, err := sampleStrings(ctx, r.peers[0], keys); err == nil {
			d.unadopted.Store(int64(share * float64(r.keyCount())))
		}
	}
}

// sampleStrings returns the share of matching strings in one page of a master's keys.
func sampleStrings(ctx context.Context, p peer, keys patterns) (float64, error) {
	scanner, err := p.IO().Open(ctx)
	if err != nil {
		return 0, err
	}
	defer scanner.Release()
	names, _, err := scanner.NextPage()
	if err != nil || len(names) == 0 {
		return 0, err
	}
	sampled, found := len(names), 0
	names = slices.DeleteFunc(names, func(name string) bool { return !keys.match([]byte(name)) })
	err = scanner.Copies(names, 0, func(batch []replica.Copy) {
		for i := range batch {
			if batch[i].Kind == redlock.Text {
				found++
			}
		}
	})
	return float64(found) / float64(sampled), err
}

// adoptionFinding names the members that will be nearly full once those strings are adopted.
func (c *Cluster) adoptionFinding(masters []health.Master) health.Finding {
	var locks int64
	for _, d := range c.inUse() {
		if d != nil {
			locks += d.unadopted.Load()
		}
	}
	var short []string
	for i := range masters {
		after := masters[i].Memory
		if after.Used += locks * adoptionBytes; after.NearlyFull() && masters[i].Cause != membership.NoMember {
			short = append(short, masters[i].Name)
		}
	}
	if len(short) == 0 {
		return health.Finding{}
	}
	return health.Finding{
		Name: finding.Memory, Severity: health.Warning,
		Problem: fmt.Sprintf("Held locks that match --consensus-keys will grow to over %d%% of maxmemory on %s.", health.MemoryWarning, strings.Join(short, ", ")),
		Detail:  fmt.Sprintf("About %d locks need %.1f MiB more when they are next used.", locks, float64(locks*adoptionBytes)/(1<<20)),
		Action:  "Raise maxmemory, or narrow --consensus-keys.",
	}
}
