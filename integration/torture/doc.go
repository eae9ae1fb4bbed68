//go:build linux

// Torture breaks everything around redlock-proxy, at random and all the time,
// and looks whether clients are ever told what is not so.
//
//	go run ./torture -seconds 600 -masters 5 -proxies 3
//	go run ./torture -seconds 300 -any-loss   # a majority may lose its memory
//	go run ./torture -maintenance             # rolling restarts as the manual describes them
//	go run ./torture -one-fault               # clients must not notice any single fault
//	go run ./torture -one-fault -cells host,kill -repeat 5
//	go run ./torture -one-fault -restricted   # on masters that deny every optional command
//	go run ./torture -one-fault -consensus -proxies 3
//	go run ./torture -slow-only               # slowness must cause no errors
//	go run ./torture -workload large          # values around each size threshold
//	go run ./torture -application             # locks must protect values on the data backend
//	go run ./torture -planted                 # are planted bugs noticed?
//	go run ./torture -quick                   # a bit of everything
//
// Real redis-servers and real proxies run, with a network of its own between
// each two of them. While masters are stopped, killed, emptied, set to another
// time, filled up and replaced, networks are slow, cut and lose one direction,
// and proxies are stopped and killed, dozens of clients use locks, and by one
// clock it is known who is entitled to what (package ledger). Checked is that
//
//   - no two clients are ever entitled to one lock;
//   - no holder is told that its lock is not its own, or free, or another's;
//   - short histories of single locks are linearizable (package linear);
//   - so are histories of mixed commands, apart from the documented limits, whose
//     uses are counted;
//   - a transaction over several groups is applied once and wholly, or not at all,
//     also if its proxy is killed;
//   - fifty clients that contend on healthy masters get no errors;
//   - when all is repaired, all masters vote again by themselves, every lock can
//     be had, no key is left for ever, and the proxies are no larger than before.
//
// With -maintenance there are no faults. Masters and proxies restart in turn, while clients
// use locks with a TTL of an hour. No command may fail, and no lock may be lost or revived.
//
// With -one-fault, two or three proxies and three masters run in zones that are 1 to 2 ms apart. The
// proxies have default flags, except for credentials by which the network tells them apart.
// Each cell starts new servers and injects one fault or maintenance operation (fault.Cells), under
// a light load of contended locks, counters and one-time tokens with 5-second leases. An error, a
// lost or stuck lock, a wrong reply, a second holder or a wait of over half a lease fails the cell.
// Only commands in flight on a failing proxy have an unknown outcome. Two cells test the checker:
// "redis", one plain Redis, must be clean, and "two-redises", which share nothing, must be caught.
// A fault meets a race in flight only by chance, so repeat a cell before you trust it.
//
// Both modes also have waiters that neither time out nor poll: on a list that a release signals, on a
// list semaphore, on a channel, and in REDLOCK LOCK … WAIT. Some disconnect just after a release.
// They stay connected to a proxy that is paused or stops. A waiter that sleeps while its lock is free
// fails the run, unless one Redis could do the same (package wakeup). So does an element that is
// invented, repeated or written to a client that has long left, and a permit that vanishes. The
// cell "distant" has only waiters, and masters so far away that a client can leave during its pop.
//
// The cells named failover-… have other clients, which time out on a failing proxy and move to another.
// Some repeat their release and lock again with the same token, and some repeat nothing (caller.Failover).
//
// -maintenance and -one-fault have no excuses or ceilings. They attribute a finding to an expected failure
// (package expected) only with evidence of its cause on that key (package cause), and print the
// counts. The evidence is the clients' history and the masters' writes.
// Any other finding fails the run, and is printed with the history of its key.
//
// With -consensus, the proxies of these two modes have --consensus-keys '*', and the checks are strict.
// The only expected failures are the lost wake-ups of a failing proxy, and slow replies while proxies duel.
// Clients of all proxies also race on strings, whose histories must be
// linearizable without any exemption. Each job ends with a read of its key through every proxy in service,
// also after an unknown outcome. Two more cells cut the link between two zones, and isolate one zone.
// -strict applies the same checks to Redlock, which fails them.
//
// With -slow-only the faults are slow disks, jitter, short stalls and a throttled proxy, one at
// a time. Any error is then a violation, except in the workloads with TTLs below 10 seconds.
// A timeout behind a full window of batches is an expected failure, with evidence and a ceiling.
//
// With -application, clients of two proxies increment values on a data backend under locks, with
// and without a client-side cache (package application). Each proxy's link to the backend has a
// changing delay. An error or a lost increment fails the run.
//
// In the other modes, every excused outcome needs evidence and has a ceiling (package excuse).
// So does each of their expected failures, whose evidence is the masters' record of their commands.
// A history whose check times out is undecided, and at most 1% of a workload's histories may be.
//
// README.md lists the workloads, and describes -planted and -outages.
//
// The first line of output is the seed, which -seed sets.
// It decides the faults and their lengths. Processes run as they please, so a seed
// does not give the same run again; the report of a violation has what is
// needed: faults, history of the lock, what each master executed, and the
// proxies' logs.
//
// The exit code is 1 if anything was violated, a ceiling exceeded or a planted bug not noticed,
// and 2 if the harness failed. Partitions take root, ip and iptables; without them
// they are reported as not run, which is a failure if CI is set.
package main
