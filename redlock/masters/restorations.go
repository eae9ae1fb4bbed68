package masters

import "redlock-proxy/redlock/membership"

// Restorations counts the masters that may have lost locks and vote again, as this proxy has
// recorded it, by way and over all databases in use.
func (c *Cluster) Restorations() (sum [membership.Ways]uint64) {
	for _, d := range c.eachInUse {
		if d.reconciler == nil {
			continue
		}
		for way := range sum {
			sum[way] += d.reconciler.admitted[way].Load()
		}
	}
	return sum
}

// Resyncs returns how many resynchronisations failed and were retried, and how many keys
// resynchronisations have copied, over all databases in use.
func (c *Cluster) Resyncs() (failures, keys uint64) {
	for _, d := range c.eachInUse {
		if d.reconciler != nil {
			failures += d.reconciler.resyncs.failures.Load()
			keys += d.reconciler.resyncs.keys.Load()
		}
	}
	return failures, keys
}

// inUse are the databases, nil where one is not in use.
func (c *Cluster) inUse() [membership.MaxDatabases]*database {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.databases
}

// eachInUse iterates over the databases in use and their numbers.
func (c *Cluster) eachInUse(yield func(int, *database) bool) {
	for n, d := range c.inUse() {
		if d != nil && !yield(n, d) {
			return
		}
	}
}
