package cgroup

import (
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// openWith returns the Sockets of a container with a limit of 512 bytes, and the directory of its group.
func openWith(t *testing.T, usage, stat string) (s *Sockets, dir string) {
	t.Helper()
	root := newHost(t, "0::/", unifiedMount, files{"memory.max": "512", "memory.current": usage, "memory.stat": stat})
	if s = OpenSockets(root); s == nil {
		t.Fatal("the limit was not found")
	}
	t.Cleanup(s.Close)
	return s, filepath.Join(root, "sys/fs/cgroup")
}

func TestFillLimit(t *testing.T) {
	for name, test := range map[string]struct {
		usage, stat string
		want        bool
	}{
		"seven eighths are used":       {"448", "anon 248\nsock 200", false},
		"more is used":                 {"449", "anon 248\nsock 201", true},
		"garbage and busy sockets":     {"440", "anon 370\nsock 70", false},
		"a neighbor's sockets":         {"360", "anon 305\nsock 55", false},
		"sockets hold an eighth":       {"500", "anon 436\nsock 64", false},
		"sockets hold more":            {"500", "anon 435\nsock 65", true},
		"page cache fills the rest":    {"500", "file 300\nsock 200\ninactive_file 150\nactive_file 150", false},
		"too little page cache":        {"500", "file 50\nsock 200\ninactive_file 50\nactive_file 0", true},
		"kernel caches fill the rest":  {"500", "sock 200\nslab_reclaimable 300", false},
		"tmpfs fills the rest":         {"500", "file 300\nsock 200\nshmem 300\ninactive_file 0\nactive_file 0", true},
		"a longer name comes first":    {"500", "sock_throttled 0\nsock 400", true},
		"sockets are not accounted":    {"500", "anon 500", false},
		"memory.stat exceeds a buffer": {"500", strings.Repeat("other 1\n", 2000) + "sock 400", true},
		"the usage grew during a read": {"500\n0\n", "sock 400", true},
		"the usage is unreadable":      {"", "sock 400", false},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := openWith(t, test.usage, test.stat)
			if got := s.FillLimit(); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestFillLimitReadsThePresentValues(t *testing.T) {
	s, dir := openWith(t, "100", "sock 400")
	for _, step := range []struct {
		change files
		want   bool
	}{
		{nil, false},
		{files{"memory.current": "500"}, true},
		{files{"memory.max": "1024"}, false},
		{files{"memory.max": "max"}, false},
		{files{"memory.max": "512"}, true},
		{files{"memory.stat": "sock 0"}, false},
	} {
		step.change.write(t, dir)
		if got := s.FillLimit(); got != step.want {
			t.Errorf("after %v: got %v, want %v", step.change, got, step.want)
		}
	}
}

func TestFillLimitReadsThePresentValuesBesideOtherReaders(t *testing.T) {
	s, dir := openWith(t, "100", "sock 400")
	var others sync.WaitGroup
	t.Cleanup(others.Wait)
	for range 4 {
		others.Go(func() {
			for t.Context().Err() == nil {
				s.FillLimit()
				runtime.Gosched()
			}
		})
	}
	for range 200 {
		for usage, want := range map[string]bool{"100": false, "500": true} {
			files{"memory.current": usage}.write(t, dir)
			if got := s.FillLimit(); got != want {
				t.Fatalf("at a usage of %s: got %v, want %v", usage, got, want)
			}
		}
	}
}

func TestClosedSocketsFillNoLimit(t *testing.T) {
	s, _ := openWith(t, "500", "sock 400")
	s.Close()
	if s.FillLimit() {
		t.Error("got true, want false")
	}
}

func TestSocketsWithoutACompleteGroupFillNoLimit(t *testing.T) {
	for name, groups := range map[string]files{
		"no limit":      {"memory.max": "max", "memory.current": "500", "memory.stat": "sock 400"},
		"no statistics": {"memory.max": "512", "memory.current": "500"},
	} {
		s := OpenSockets(newHost(t, "0::/", unifiedMount, groups))
		if s != nil || s.FillLimit() {
			t.Errorf("%s: got %v, want nil", name, s)
		}
		s.Close()
	}
}
