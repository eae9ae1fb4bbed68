package main

import "slices"

// runRedisson measures what a lock of Redisson costs one caller, against a plain lock.
func (b *bench) runRedisson() (s section, err error) {
	const masters, callers = 3, 1
	f, err := b.startField(masters)
	if err != nil {
		return s, err
	}
	defer f.close()
	if err := f.addProxy(b.binary, b.flags); err != nil {
		return s, err
	}
	ours := []contestant{
		{name: "Redisson's locks → redlock-proxy", open: openHash},
		{name: "one Redisson lock → two proxies, alternating", where: throughAll, open: openHash},
	}
	s.Results, err = b.contest("Redisson's locks", masters, callers, slices.Concat(
		f.entries(distinctKeys, callers, viaProxy[:1], ours[:1]), f.entries(oneKey, callers, ours[1:])))
	if err != nil {
		return s, err
	}
	s.tables = []table{relativeTable("3 masters, callers: 1", s.Results)}
	return s, nil
}
