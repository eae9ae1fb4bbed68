package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const slower = 20 * time.Millisecond // than the others is the slow master

// runMore measures what else clients ask for, and what happens elsewhere than on a
// quiet machine with fast masters.
func (b *bench) runMore() (s section, err error) {
	const masters, callers = 3, 64
	crowd := 10_000
	if b.smoke {
		crowd = 500
	}
	crowded := *b
	crowded.flags = append(b.flags[:len(b.flags):len(b.flags)], "--maxclients", "20000")
	all, alike := []contestant{viaProxy[0], viaMaster[0], viaOne[0]}, []contestant{viaProxy[0], viaMaster[0]}
	hash := []contestant{{name: rueidisProxy, open: openHash}, {name: viaOne[0].name, where: onOne, open: openHash}}
	plain := func() (*field, error) { return b.startField(masters) }
	var rows []comparison
	for _, c := range []struct {
		what        string
		start       func() (*field, error)
		load        load
		callers     int
		contestants []contestant
	}{
		{"acquire and release", plain, distinctKeys, callers, all},
		{"extend", plain, extends, callers, all},
		{"denied acquire", plain, denials, callers, all},
		{"acquire and release Redisson's hash lock", plain, distinctKeys, callers, hash},
		{"acquire and release, TLS everywhere", func() (*field, error) { return b.startSecure(masters) }, distinctKeys, callers, alike},
		{fmt.Sprintf("acquire and release, one master delayed by %v", slower), func() (*field, error) { return b.startSlow(masters, slower) }, distinctKeys, callers, alike},
		{fmt.Sprintf("acquire and release, %d callers, each with a connection", crowd), func() (*field, error) { return crowded.startField(masters) }, distinctKeys, crowd, viaProxy[1:]},
	} {
		f, err := c.start()
		if err != nil {
			return s, fmt.Errorf("%s: %w", c.what, err)
		}
		defer f.close()
		results, err := b.contest(c.what, masters, c.callers, f.entries(c.load, c.callers, c.contestants))
		if err != nil {
			return s, err
		}
		f.close()
		rows = append(rows, comparison{c.what, results})
		s.Results = append(s.Results, results...)
	}
	s.tables = []table{comparisonTable(fmt.Sprintf("Per second, %d masters, %d callers", masters, callers), rows)}
	return s, nil
}

// startSlow is startField with the last master slower than the others.
func (b *bench) startSlow(n int, delay time.Duration) (*field, error) {
	return b.startFieldVia(func(f *field, r *harness.Redis) (string, error) {
		if len(f.masters) < n {
			return r.Addr(), nil
		}
		return f.delayed(r, delay)
	}, n)
}

// startSecure is startField with TLS between all of them.
func (b *bench) startSecure(n int) (*field, error) {
	authority, err := harness.NewAuthority(b.dir, "authority")
	if err != nil {
		return nil, err
	}
	pair, err := authority.Issue("server", time.Now().Add(time.Hour))
	if err != nil {
		return nil, err
	}
	ports, err := freeAddrs(1)
	if err != nil {
		return nil, err
	}
	files := []string{"--tls-cert-file", pair.Cert, "--tls-key-file", pair.Key, "--tls-auth-clients", "no"}
	secured := *b
	secured.flags = slices.Concat(b.flags, files, []string{"--tls-port", ports[0], "--masters-tls-ca-cert-file", authority.File})
	f, err := secured.startFieldVia(func(_ *field, r *harness.Redis) (string, error) {
		port, err := harness.FreePort()
		if err != nil {
			return "", err
		}
		reply, err := harness.Do(r.Addr(), "CONFIG", "SET", "tls-port", strconv.Itoa(port))
		if err == nil && reply != "+OK" {
			err = fmt.Errorf("tls-port: %s", reply)
		}
		return secure + harness.LocalAddr(port), err
	}, n, append(files, "--tls-ca-cert-file", authority.File)...)
	if err == nil {
		f.front = secure + ports[0]
	}
	return f, err
}
