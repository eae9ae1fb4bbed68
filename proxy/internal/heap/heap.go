// Package heap says how much garbage a proxy may have: much under load, where collecting
// takes time, and hardly any without.
//
//	if heap.Relax(maxMemory) {
//		go heap.Trim(ctx, before)
//	}
package heap

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"redlock-proxy/internal/wait"
)

// gcPercent makes the collector run less often than Go's default of 100 does:
// the live heap of a proxy is a few megabytes, most of what it allocates is
// garbage a moment later, and collecting took a tenth of its CPU time.
const gcPercent = 400

// ownMemory is about what the proxy needs beside the buffers of its clients.
const ownMemory = 256 << 20

// Relax sets gcPercent, unless the operator has set GOGC, for as long as there
// is not much garbage: with buffers full to their limit, four times as much
// again would be too much. It reports whether it has: how much garbage there may
// be is ours to say then, also without load, see [Trim].
func Relax(maxMemory int) (relaxed bool) {
	if os.Getenv("GOMEMLIMIT") == "" {
		limitHeap(maxMemory)
	}
	if os.Getenv("GOGC") != "" {
		return false
	}
	debug.SetGCPercent(gcPercent)
	return true
}

// limitHeap sets the runtime's soft memory limit. It leaves a quarter of the cgroup's
// limit for what the runtime does not count, such as socket buffers.
func limitHeap(maxMemory int) {
	limit := uint64(debug.SetMemoryLimit(-1))
	if maxMemory > 0 {
		limit = ownMemory + 2*uint64(maxMemory)
	}
	if cgroup, err := memlimit.FromCgroup(); err == nil && cgroup > 0 {
		limit = min(limit, cgroup/4*3)
	}
	debug.SetMemoryLimit(int64(limit))
}

// trimmer gives memory back to the system when the proxy has become quiet.
// [Relax] lets garbage become several times what is alive, which is worth it
// under load; but without load nothing comes that would collect it, and for as
// long as connections say nothing, it would be most of what they cost.
//
// It costs a collection, so there has to be much to give, and much new since
// the last time: while nothing changes, it does nothing. To give memory back
// keeps one CPU busy for some 0.1 ms a megabyte; other goroutines go on meanwhile,
// if there is another CPU.
type trimmer struct {
	measure func() usage
	release func()

	calm int    // how often in a row little was allocated
	seen uint64 // allocated when it last looked
	kept uint64 // what has been spare since the last release, and is no reason for another
}

// usage is the memory of this process, in bytes.
type usage struct {
	allocated uint64 // on the heap, ever
	used      uint64 // what was alive at the last collection, and stacks
	spare     uint64 // garbage since then, and what is free and still resident
}

const (
	trimPeriod = time.Second
	// calmLooks is how often little has to have been allocated in a row.
	calmLooks = 5
	// calmSize is little: a hundred commands, or a look at the metrics.
	calmSize = 512 << 10
	// minSpare is the least that is worth a collection.
	minSpare = 8 << 20
	// spareShare is how much of the used memory may be spare besides: an eighth.
	spareShare = 8
)

// Trim gives memory back whenever the process has become quiet, until ctx ends. first is
// called before each time.
func Trim(ctx context.Context, first func()) {
	t := &trimmer{measure: measureUsage, release: func() {
		first()
		debug.FreeOSMemory()
	}}
	limitGarbage(ctx)
	t.follow(ctx)
}

// limitGarbage lowers gcPercent towards 100 while more than 32 MiB are live. It runs after each collection.
func limitGarbage(ctx context.Context) {
	if ctx.Err() == nil {
		debug.SetGCPercent(int(min(max(gcPercent*(32<<20)/(measureUsage().used+1), 100), gcPercent)))
		runtime.AddCleanup(new(*byte), limitGarbage, ctx)
	}
}

// follow looks now and then, until ctx ends.
func (t *trimmer) follow(ctx context.Context) {
	for wait.Sleep(ctx, trimPeriod) == nil {
		t.look()
	}
}

// look gives memory back if it is time to.
func (t *trimmer) look() {
	now := t.measure()
	t.calm++
	if now.allocated-t.seen > calmSize {
		t.calm = 0
	}
	t.seen, t.kept = now.allocated, min(t.kept, now.spare)
	if t.calm < calmLooks || now.spare < t.kept+max(minSpare, now.used/spareShare) {
		return
	}
	t.release()
	now = t.measure()
	t.seen, t.kept = now.allocated, now.spare
}

// measureUsage asks the runtime, without stopping it.
func measureUsage() usage {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) uint64 { return samples[i].Value.Uint64() }
	allocated, live, objects, free, stacks := value(0), value(1), value(2), value(3), value(4)
	return usage{allocated: allocated, used: live + stacks, spare: objects - min(live, objects) + free}
}
