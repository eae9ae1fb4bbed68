package health

import "fmt"

// MemoryWarning is the percentage of its maxmemory from which a master is nearly full.
const MemoryWarning = 80

// Memory is a master's use of memory, in bytes. The zero value means unknown.
type Memory struct {
	Used  int64 // what counts towards the limit
	Limit int64 // maxmemory; 0 for none
}

// NearlyFull reports whether the master has a limit and has reached [MemoryWarning] of it.
func (m Memory) NearlyFull() bool { return m.Limit > 0 && m.Used*100 >= m.Limit*MemoryWarning }

// String is the use and the limit, for an operator.
func (m Memory) String() string {
	const mib = 1 << 20
	if m.Limit == 0 {
		return fmt.Sprintf("%.1f MiB (no limit)", float64(m.Used)/mib)
	}
	return fmt.Sprintf("%.1f of %.1f MiB (%d%%)", float64(m.Used)/mib, float64(m.Limit)/mib, m.Used*100/m.Limit)
}
