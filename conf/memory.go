package conf

import "github.com/KimMachineGun/automemlimit/memlimit"

// fitMemoryLimit lowers the default of --maxmemory-clients to half of the cgroup's
// memory limit, so the proxy evicts clients before the kernel kills it.
func (p *parser) fitMemoryLimit() {
	limit, err := memlimit.FromCgroup()
	if err != nil || limit == 0 { // no cgroup, or no limit
		return
	}
	budget := max(limit/2/mb, 1) * mb
	switch o := p.option("maxmemory-clients"); {
	case p.MaxMemory != 0 && uint64(p.MaxMemory) <= budget:
	case o.given:
		p.warn("%s allows more than half of the memory limit (%d MiB); the kernel may kill the proxy before it evicts clients", o.source, limit/mb)
	default:
		p.MaxMemory = int(budget)
		o.give("cgroup memory limit", inUnits(p.MaxMemory))
	}
}
