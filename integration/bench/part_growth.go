package main

import "fmt"

// runGrowth measures what a cycle costs while many locks are held.
func (b *bench) runGrowth() (s section, err error) {
	const few, callers, masters = 1000, 64, 3
	many := 1_000_000
	if b.quick {
		many = 250_000
	}
	if b.smoke {
		many = 5000
	}
	var entries []entry
	for _, live := range []int{few, many} {
		f, err := b.startField(masters)
		if err != nil {
			return s, err
		}
		defer f.close()
		say("taking %d locks", live)
		if err := f.fill(live); err != nil {
			return s, err
		}
		e := f.entries(distinctKeys, callers, viaProxy[:1])[0]
		e.name = fmt.Sprintf("%s, %d live locks", e.name, live)
		entries = append(entries, e)
	}
	if s.Results, err = b.contest("many live locks", masters, callers, entries); err != nil {
		return s, err
	}
	s.tables = []table{relativeTable("", s.Results)}
	return s, nil
}

// fill takes n locks.
func (f *field) fill(n int) error {
	p, err := openPipeline(f.proxy.Addr)
	if err != nil {
		return err
	}
	defer p.Close()
	return p.fill(n)
}
