package harness

import (
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"syscall"
)

// claims keep ports from being given away twice.
var claims struct {
	sync.Mutex
	all []net.PacketConn
}

// FreePort returns a port of 127.0.0.1 that nobody listens on, and that no other test
// is given until this process ends: that is told by a UDP socket, which is in nobody's
// way.
//
// It lies below the range from which the kernel takes the ports of outgoing
// connections (from 32768 on Linux): a proxy that redials a killed master's
// port in that range may be connected to itself, or keep the master from
// coming back.
func FreePort() (int, error) { return FreePortOf("127.0.0.1") }

// Package os tests its support for pidfd once, with a child that it starts without ForkLock.
// That must not coincide with a probe of FreePortOf, so it is done here.
func init() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Release() // only the lookup matters
	}
}

// FreePortOf is FreePort for another address of this machine.
func FreePortOf(host string) (int, error) {
	// A child process would keep the probing listener open until it starts its program.
	// On macOS, package net takes this lock itself, and a second reader could deadlock.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	for range 100 {
		port := 12000 + rand.IntN(20000)
		claim, err := net.ListenPacket("udp", LocalAddr(port))
		if err != nil {
			continue
		}
		ln, err := net.Listen("tcp", HostAddr(host, port))
		if err != nil {
			claim.Close()
			continue
		}
		claims.Lock()
		defer claims.Unlock()
		claims.all = append(claims.all, claim)
		return port, ln.Close()
	}
	return 0, errors.New("no free port found in 100 tries")
}

// LocalAddr is the address of a port of 127.0.0.1.
func LocalAddr(port int) string { return HostAddr("127.0.0.1", port) }

// HostAddr is the address of a port of host.
func HostAddr(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
