package main

import (
	"fmt"
	"slices"
	"strings"
)

const overviewCallers = 64

// runOverview measures the manual's main table. All rows alternate in the same rounds.
func (b *bench) runOverview() (s section, err error) {
	if s.notes, err = requireStores(); s.notes != nil || err != nil {
		return s, err
	}
	versions, err := storeVersions()
	if err != nil {
		return s, err
	}
	s.notes = []string{versions}
	all := *b
	all.only = "" // each row needs its reference
	err = b.withStores(b.dir, func(on storeServers) error {
		alone, err := all.contest("overview", nodeCount, 1, on.overviewEntries(1))
		if err != nil {
			return err
		}
		loaded, err := all.contest("overview", nodeCount, overviewCallers, on.overviewEntries(overviewCallers))
		if err != nil {
			return err
		}
		s.Results, s.tables = slices.Concat(alone, loaded), []table{overviewTable(alone, loaded)}
		return nil
	})
	return s, err
}

// overviewEntries lists each workload on one Redis, followed by the rows that are compared with it.
func (on storeServers) overviewEntries(callers int) []entry {
	rows := func(f *field, all ...contestant) []entry { return f.entries(distinctKeys, callers, all) }
	const proxy, durable = "redlock-proxy", "redlock-proxy, durable masters"
	return slices.Concat(
		rows(on.plain,
			contestant{name: "**String lock** on " + oneRedis, where: onOne, open: openRueidis},
			contestant{name: "redsync", where: onMasters, open: openRedsyncRueidis(0)},
			contestant{name: proxy, open: openRueidis}),
		rows(on.durable, contestant{name: durable, open: openRueidis}),
		rows(on.consensus, contestant{name: proxy + withConsensus, open: openRueidis}),
		rows(on.durableConsensus, contestant{name: durable + withConsensus, open: openRueidis}),
		[]entry{on.etcd.entry(etcdContestant, callers), on.zoo.entry(zooContestant, callers)},
		rows(on.plain,
			contestant{name: "**Redisson's lock** on " + oneRedis, where: onOne, open: openHash},
			contestant{name: proxy, open: openHash}),
		rows(on.durable, contestant{name: durable, open: openHash}),
		rows(on.plain,
			contestant{name: "**Lock and counter** on " + oneRedis, where: onOne, open: openTransaction},
			contestant{name: proxy + ", one hash tag", open: openCounted(func(key string) string { return "{" + key + "}:n" })},
			contestant{name: proxy + ", transaction", open: openTransaction}),
	)
}

// overviewTable joins the results of one caller with those of many.
func overviewTable(alone, loaded []result) table {
	t := table{head: []string{
		"", "1 caller: p50, ms", fmt.Sprintf("%d callers: cycles/s", overviewCallers), "÷ " + oneRedis, "p99, ms",
		"CPU µs/cycle: proxy", "each server", "errors",
	}}
	var reference *result
	for i := range loaded {
		r, servers := &loaded[i], float64(nodeCount)
		if strings.HasSuffix(r.Contestant, oneRedis) {
			reference, servers = r, 1
		}
		t.rows = append(t.rows, []string{
			r.Contestant, p50Millis(&alone[i]), perSecond(r), times(r, reference, cyclesOf), slowest(r),
			orNone("%.0f", r.median(proxyOf)), fmt.Sprintf("%.0f", r.median(masterOf)/servers), errorCounts(&alone[i], r),
		})
	}
	return t
}
