package main

import (
	"fmt"
	"slices"
)

// rivals is whom a client through the proxy is compared with: redsync with the
// same driver.
var rivals = map[string]string{
	rueidisProxy: redsyncRueidis,
	uniqueProxy:  redsyncRueidis,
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
			extra = append(extra, contestant{name: c.name + " (-other)", where: throughOther, open: c.open})
		}
	}
	all := [][]contestant{viaProxy, extra, viaMaster, viaOne}
	if b.quick {
		all = [][]contestant{viaProxy[:1], viaMaster[:1], viaOne[:1]}
	}
	for _, n := range b.masters {
		byCallers, err := b.measureCycles(&s, n, slices.Concat(all...))
		if err != nil {
			return s, err
		}
		overview = append(overview, b.print(comparisonTable(fmt.Sprintf("Throughput, %d masters", n), overviewRows(byCallers))))
	}
	s.tables = append(overview, s.tables...)
	return s, nil
}

// measureCycles returns the results for each number of callers, and adds them to s. It includes
// a proxy without grant IDs, which has masters of its own because all proxies of a quorum must
// agree on that.
func (b *bench) measureCycles(s *section, masters int, contestants []contestant) (byCallers [][]result, err error) {
	f, err := b.startField(masters)
	if err != nil {
		return nil, err
	}
	defer f.close()
	setup := *b
	setup.other, setup.flags = "", slices.Concat(b.flags, uniqueTokensFlags)
	unique, err := setup.startField(masters)
	if err != nil {
		return nil, err
	}
	defer unique.close()
	for _, callers := range b.callers {
		entries := slices.Insert(f.entries(distinctKeys, callers, contestants), 1,
			unique.entries(distinctKeys, callers, []contestant{{name: uniqueProxy, open: openRueidis}})...)
		results, err := b.contest(distinctKeys.name, masters, callers, entries)
		if err != nil {
			return nil, err
		}
		byCallers = append(byCallers, results)
		s.Results = append(s.Results, results...)
		if !b.quick {
			s.tables = append(s.tables, b.print(cyclesTable(results, masters, callers)))
		}
	}
	return byCallers, nil
}

// overviewRows returns the rows for default flags, followed by those without grant IDs.
func overviewRows(byCallers [][]result) []comparison {
	var defaults, unique []comparison
	for _, results := range byCallers {
		for i, r := range results {
			if what := fmt.Sprintf("callers: %d", r.Callers); r.Contestant == uniqueProxy {
				unique = append(unique, comparison{what + withUniqueTokens, results[i:]})
			} else if i == 0 {
				defaults = append(defaults, comparison{what, results})
			}
		}
	}
	return append(defaults, unique...)
}

func cyclesTable(results []result, masters, callers int) table {
	against := column{"against redsync", func(r *result) string {
		return times(r, find(results, rivals[r.Contestant], masters, callers), cyclesOf)
	}}
	return tableOf(fmt.Sprintf("%d masters, callers: %d", masters, callers), results, slices.Concat(timesAndCPU, []column{against})...)
}
