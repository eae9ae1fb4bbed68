//go:build unix

package nameset

import (
	"syscall"
	"unsafe"
)

// allocSlots returns n zeroed slots and a function that frees them. A large table is mapped
// outside the Go heap, where the proxy's GC target would multiply its cost by five.
func allocSlots(n int) (slots []uint64, free func()) {
	if size := 8 * n; size >= 1<<20 {
		if b, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE); err == nil {
			return unsafe.Slice((*uint64)(unsafe.Pointer(&b[0])), n), func() { _ = syscall.Munmap(b) }
		}
	}
	return make([]uint64, n), func() {}
}
