//go:build linux || darwin

package prefetch

import (
	"bytes"
	"syscall"
	"testing"
)

func TestInaccessibleMemoryDoesNotFault(t *testing.T) {
	const size = 1 << 16
	memory, err := syscall.Mmap(-1, 0, 2*size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Munmap(memory) }()
	want := bytes.Repeat([]byte{1}, size)
	copy(memory, want)
	if err := syscall.Mprotect(memory[size:], syscall.PROT_NONE); err != nil {
		t.Fatal(err)
	}
	Each([]*[size]byte{nil, (*[size]byte)(memory[size/2+1:])})
	Bytes(nil)
	Bytes(memory[size:])
	if !bytes.Equal(memory[:size], want) {
		t.Error("the memory has changed")
	}
}
