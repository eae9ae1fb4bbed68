//go:build unix

package unixsocket

import "syscall"

func umask(mask int) (previous int) { return syscall.Umask(mask) }
