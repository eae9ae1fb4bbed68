package resync

import (
	"slices"

	"redlock-proxy/redlock/masters/internal/replica"
)

// withoutForeign removes the foreign strings among the target's copies from locks, unless a source
// uses the name. There, a copy from an old disk would take the place of a held lock.
//
// With a single source, they always stay, even frozen: one copy is a direct client's whole lock,
// and the source may only show a contender.
func (x *resyncer) withoutForeign(locks []replica.Merged, own []replica.Copy) ([]replica.Merged, error) {
	var names []string
	spared, single := map[string]bool{}, len(x.Sources) == 1
	for i := range own {
		c := &own[i]
		anonymous := c.IsAnonymous()
		if !anonymous && single && c.Frozen != nil {
			anonymous = c.Frozen.IsAnonymous()
		}
		if anonymous && x.Foreign != nil && x.Foreign([]byte(c.Key)) {
			names, spared[c.Key] = append(names, c.Key), true
		}
	}
	askSources := len(names) > 0 && !single && !x.Off.Displaced
	for i := 0; i < len(x.scanners) && askSources; i++ {
		err := x.scanners[i].Copies(names, 1, func(batch []replica.Copy) {
			for k := range batch {
				if batch[k].IsLock() {
					delete(spared, batch[k].Key)
				}
			}
		})
		if err != nil {
			return nil, replica.Blame(x.Sources[i], err)
		}
	}
	return slices.DeleteFunc(locks, func(f replica.Merged) bool { return spared[f.Key] }), nil
}
