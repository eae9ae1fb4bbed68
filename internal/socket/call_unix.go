//go:build unix && (!linux || race)

package socket

import "syscall"

// The race detector learns from these that who has read a message comes after who wrote it.

func read(fd uintptr, b []byte) (int, error)  { return syscall.Read(int(fd), b) }
func write(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }
