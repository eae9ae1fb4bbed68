package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// runMemory measures a master's memory per string lock.
func (b *bench) runMemory() (s section, err error) {
	variants, err := b.variants()
	if err != nil {
		return s, err
	}
	if variants = variants[:3]; b.quick {
		variants = variants[1:]
	}
	for _, v := range variants {
		if err := b.start(v); err != nil {
			return s, fmt.Errorf("%s: %w", v.name, err)
		}
		defer v.field.close()
	}
	t, err := b.memoryTable(variants)
	return section{tables: []table{t}}, err
}

func (b *bench) memoryTable(variants []*variant) (table, error) {
	locks := 50_000
	if b.smoke {
		locks = 2000
	}
	t := table{title: fmt.Sprintf("Memory of one master with %d locks (10-byte keys, 24-byte tokens)", locks), head: []string{"", "bytes per lock"}}
	for _, v := range variants {
		bytes, err := v.field.masterMemoryFor(locks)
		if err != nil {
			return t, fmt.Errorf("%s: %w", v.name, err)
		}
		t.rows = append(t.rows, []string{v.name, strconv.Itoa(bytes / locks)})
	}
	return t, nil
}

// masterMemoryFor acquires locks and returns by how many bytes one master grew.
func (f *field) masterMemoryFor(locks int) (int, error) {
	p, err := openPipeline(f.front)
	if err != nil {
		return 0, err
	}
	defer p.Close()
	before, err := infoField(f.masters[0], "used_memory")
	if err != nil {
		return 0, err
	}
	if err := p.fill(locks); err != nil {
		return 0, err
	}
	time.Sleep(200 * time.Millisecond) // the master may lag behind the quorum, or be rehashing
	after, err := infoField(f.masters[0], "used_memory")
	return after - before, err
}

func infoField(r *harness.Redis, name string) (n int, err error) {
	info, err := harness.Do(r.Addr(), "INFO")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(info, name+":")
	_, err = fmt.Sscanf(rest, "%d", &n)
	return n, err
}
