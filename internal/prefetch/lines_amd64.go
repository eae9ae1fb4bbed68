package prefetch

import "unsafe"

// lines prefetches the cache lines of size bytes at p, at least one, into the L2 cache.
//
//go:noescape
func lines(p unsafe.Pointer, size uintptr)
