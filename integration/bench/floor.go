package main

import (
	"net"
	"os"
	"strings"
	"time"

	"redlock-proxy/integration/bench/internal/relay"
	"redlock-proxy/integration/internal/harness"
)

const (
	minimalRelay = "minimal relay"
	// relayVariable makes this program the relay. It holds its address and those of the masters.
	relayVariable = "BENCH_RELAY"
	lockScripts   = "../redlock/masters/internal/codec"
)

func serveRelay(addrs []string) error {
	l, err := net.Listen("tcp", addrs[0])
	if err != nil {
		return err
	}
	return relay.Serve(l, addrs[1:], lockScripts)
}

// replaceProxy puts the minimal relay in the place of the field's proxy, as a process of its own.
func (f *field) replaceProxy() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	addrs, err := freeAddrs(1)
	if err != nil {
		return err
	}
	p, err := harness.Start(program, nil, relayVariable+"="+strings.Join(append(addrs, f.at...), " "))
	if err != nil {
		return err
	}
	f.proxy.Kill()
	f.proxy, f.front = &harness.Proxy{Process: p, Addr: addrs[0]}, addrs[0]
	return harness.Eventually(10*time.Second, func() error {
		_, err := harness.Do(f.front, "PING")
		return err
	})
}
