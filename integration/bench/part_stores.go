package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	etcdMutex  = "etcd's mutex"
	zooRecipe  = "ZooKeeper's lock recipe"
	persistent = ", masters that persist every write"
)

var (
	etcdContestant = contestant{name: etcdMutex, where: onStore, open: openEtcd}
	zooContestant  = contestant{name: zooRecipe, where: onStore, open: openZooKeeper}
)

// runStores compares with servers that keep locks by consensus.
func (b *bench) runStores() (s section, err error) {
	if s.notes, err = requireStores(); s.notes != nil || err != nil {
		return s, err
	}
	for _, medium := range []struct{ name, dir string }{{"disk", b.dir}, {"tmpfs", b.memory}} {
		if b.smoke && medium.dir == b.memory {
			continue // the same servers, and they take seconds to start
		}
		if err := b.stores(&s, medium.name, medium.dir); err != nil {
			return s, err
		}
	}
	return s, nil
}

// requireStores returns a note if etcd or ZooKeeper is not installed. In CI that is an error.
func requireStores() (notes []string, err error) {
	lacks := strings.Join(missing(), ", ")
	switch {
	case lacks == "":
		return nil, nil
	case os.Getenv("CI") != "":
		return nil, fmt.Errorf("not installed: %s", lacks)
	}
	return []string{"Skipped; not installed: " + lacks + "."}, nil
}

// stores measures everybody with data in dir, and adds the tables to s.
func (b *bench) stores(s *section, medium, dir string) error {
	return b.withStores(dir, func(on storeServers) error {
		for _, callers := range b.callers {
			row := func(f *field, suffix string) []entry {
				return f.entries(distinctKeys, callers, []contestant{{name: rueidisProxy + suffix, open: openRueidis}})
			}
			entries := slices.Concat([]entry{on.etcd.entry(etcdContestant, callers), on.zoo.entry(zooContestant, callers)},
				row(on.durable, persistent), row(on.plain, ""),
				row(on.durableConsensus, persistent+withConsensus), row(on.consensus, withConsensus))
			results, err := b.contest("data on "+medium, nodeCount, callers, entries)
			if err != nil {
				return err
			}
			s.Results = append(s.Results, results...)
			s.tables = append(s.tables, b.print(relativeTable(fmt.Sprintf("3 nodes, data on %s, callers: %d", medium, callers), results)))
		}
		return nil
	})
}

// storeServers are masters with and without persistence, beside etcd and ZooKeeper.
type storeServers struct {
	plain, durable              *field
	consensus, durableConsensus *field // with --consensus-keys
	etcd, zoo                   *cluster
}

// withStores calls use while the servers run with their data in dir.
func (b *bench) withStores(dir string, use func(storeServers) error) error {
	say("starting etcd and ZooKeeper")
	var on storeServers
	durable := []string{"--appendonly", "yes", "--appendfsync", "always"}
	for _, kind := range []struct {
		field                 **field
		proxyFlags, redisArgs []string
	}{
		{&on.plain, nil, nil},
		{&on.durable, nil, durable},
		{&on.consensus, harness.ConsensusFlags(), nil},
		{&on.durableConsensus, harness.ConsensusFlags(), durable},
	} {
		setup := *b
		setup.dir, setup.flags = dir, slices.Concat(b.flags, kind.proxyFlags)
		setup.other = "" // no row uses it, and a release may lack the flags
		f, err := setup.startField(nodeCount, kind.redisArgs...)
		if err != nil {
			return err
		}
		defer f.close()
		*kind.field = f
	}
	etcd, err := startEtcd(dir)
	if err != nil {
		return err
	}
	defer etcd.close()
	zoo, err := startZooKeeper(dir)
	if err != nil {
		return err
	}
	defer zoo.close()
	say("warming up ZooKeeper")
	if _, err := zoo.entry(zooContestant, slices.Max(b.callers)).sample(3 * b.seconds); err != nil { // its compiler takes a while
		return err
	}
	on.etcd, on.zoo = etcd, zoo
	return use(on)
}

// entry is a client of the cluster, with callers on keys of their own.
func (c *cluster) entry(who contestant, callers int) entry {
	serial := 0
	return entry{who.name, func(length time.Duration) (sample, error) {
		run, end, err := who.ready(c.addrs, callers, distinctKeys)
		if err != nil {
			return sample{}, err
		}
		defer end()
		serial++
		prefix := fmt.Sprintf("%d:%d:", callers, serial)
		if _, err := run(prefix+"warm:", min(length/5, 500*time.Millisecond)); err != nil {
			return sample{}, fmt.Errorf("warm-up: %w", err)
		}
		return measure(c.usage, func() (outcome, error) { return run(prefix, length) })
	}}
}

func (c *cluster) usage() (u usage, err error) {
	if u.masters, err = c.cpu(); err == nil {
		u.client, err = clientCPU()
	}
	return u, err
}
