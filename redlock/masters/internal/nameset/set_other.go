//go:build !unix

package nameset

// allocSlots returns n zeroed slots and a function that frees them.
func allocSlots(n int) (slots []uint64, free func()) { return make([]uint64, n), func() {} }
