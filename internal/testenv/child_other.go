//go:build !linux

package testenv

import "syscall"

// DieWithParent returns nil, because only Linux kills a child process when its parent ends.
func DieWithParent() *syscall.SysProcAttr { return nil }
