// Package prefetch asks the CPU to load memory that is about to be used.
//
// Under load, a command's state leaves the CPU cache while it waits for the masters. Touching
// its fields one by one then costs a cache miss each; a prefetch lets those misses overlap.
// It is only a hint: it never faults, and changes nothing that a program can observe.
// On architectures other than amd64 it does nothing.
package prefetch

import "unsafe"

// Value prefetches *p. p may be nil, and *p may be in use by another goroutine.
func Value[T any](p *T) { lines(unsafe.Pointer(p), unsafe.Sizeof(*p)) }

// Each calls [Value] for every element.
func Each[T any](all []*T) {
	for _, p := range all {
		Value(p)
	}
}

// Bytes prefetches the start of b.
func Bytes(b []byte) { lines(unsafe.Pointer(unsafe.SliceData(b)), 0) }
