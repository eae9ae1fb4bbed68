package main

import (
	"fmt"
	"slices"
)

// rivals is whom a client through the proxy is compared with: redsync with the
// same driver.
var rivals = map[string]string{
	rueidisProxy: redsyncRueidis,
	goRedisProxy: redsyncGoRedis,
	rawProxy:     redsyncRueidis,
}

// runCycles measures callers that each lock keys of their own.
func (b *bench) runCycles() (s section, err error) {
	extra := []contestant{
		{name: rawProxy, raw: true},
		{name: "redsync + rueidis, one connection each → masters", where: onMasters, open: openRedsyncRueidis(-1)},
	}
	var overview []table
	for _, c := range viaProxy {
		if b.other != "" {
			extra = append(extra, contestant{name: c.name + " by the other program", where: throughOther, open: c.open})
		}
	}
	all := [][]contestant{viaProxy, extra, viaMaster, viaOne}
	if b.quick {
		all = [][]contestant{viaProxy[:1], viaMaster[:1], viaOne[:1]}
	}
	for _, n := range b.masters {
		f, err := b.startField(n)
		if err != nil {
			return s, err
		}
		defer f.close()
		var rows []comparison
		for _, callers := range b.callers {
			results, err := b.contest(distinctKeys.name, n, callers, f.entries(distinctKeys, callers, all...))
			if err != nil {
				return s, err
			}
			s.Results = append(s.Results, results...)
			rows = append(rows, comparison{fmt.Sprintf("callers: %d", callers), results})
			s.tables = append(s.tables, cyclesTable(results, n, callers))
		}
		overview = append(overview, comparisonTable(fmt.Sprintf("Cycles per second, %d masters", n), rows))
		f.close()
	}
	if b.quick {
		s.tables = nil
	}
	s.tables = append(overview, s.tables...)
	return s, nil
}

func cyclesTable(results []result, masters, callers int) table {
	against := column{"against redsync", func(r *result) string {
		rival := find(results, rivals[r.Contestant], masters, callers)
		if rival == nil {
			return "–"
		}
		return fmt.Sprintf("%.2f×", ratio(r, rival, cyclesOf))
	}}
	return tableOf(fmt.Sprintf("%d masters, callers: %d", masters, callers), results, slices.Concat(timesAndCPU, []column{against})...)
}
