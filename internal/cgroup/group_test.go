package cgroup

import (
	"os"
	"path/filepath"
	"testing"
)

const (
	unifiedMount = "20 1 0:1 / / rw - ext4 /dev/vda rw\n30 20 0:2 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
	hybridMounts = "31 20 0:3 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n32 20 0:2 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
)

// files are contents by their paths.
type files map[string]string

func (f files) write(t *testing.T, dir string) {
	t.Helper()
	for name, text := range f {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// newHost returns a root directory. The paths of groups are relative to /sys/fs/cgroup.
func newHost(t *testing.T, membership, mounts string, groups files) (root string) {
	t.Helper()
	root = t.TempDir()
	files{"proc/self/cgroup": membership, "proc/self/mountinfo": mounts}.write(t, root)
	groups.write(t, filepath.Join(root, "sys/fs/cgroup"))
	return root
}

func TestLimitingGroup(t *testing.T) {
	const none = ""
	for name, test := range map[string]struct {
		membership, mounts string
		groups             files
		want               string
	}{
		"no limit":                       {"0::/pod/app", unifiedMount, files{"pod/memory.max": "max", "pod/app/memory.max": "max"}, none},
		"own group":                      {"0::/pod/app", unifiedMount, files{"pod/memory.max": "max", "pod/app/memory.max": "512"}, "pod/app"},
		"parent group":                   {"0::/pod/app", unifiedMount, files{"pod/memory.max": "512", "pod/app/memory.max": "max"}, "pod"},
		"own group lacks the controller": {"0::/pod/app", unifiedMount, files{"pod/memory.max": "512"}, "pod"},
		"own limit is lower":             {"0::/pod/app", unifiedMount, files{"pod/memory.max": "640", "pod/app/memory.max": "512"}, "pod/app"},
		"parent's limit is lower":        {"0::/pod/app", unifiedMount, files{"pod/memory.max": "512", "pod/app/memory.max": "640"}, "pod"},
		"equal limits":                   {"0::/pod/app", unifiedMount, files{"pod/memory.max": "512", "pod/app/memory.max": "512"}, "pod"},
		"namespace":                      {"0::/", unifiedMount, files{"memory.max": "512"}, "."},
		"outside the namespace":          {"0::/../other", unifiedMount, files{"memory.max": "512", "other/memory.max": "512"}, none},
		"mount of a subtree": {
			`0::/a\x2db/app`, `30 20 0:2 /a\134x2db /sys/fs/cgroup rw - cgroup2 cgroup2 rw`, files{"app/memory.max": "512"}, "app",
		},
		"mount of another subtree": {
			"0::/app", "30 20 0:2 /other /sys/fs/cgroup/other rw - cgroup2 cgroup2 rw", files{"app/memory.max": "512"}, none,
		},
		"second mount hides the parent": {
			"0::/pod/app", unifiedMount + "31 20 0:2 /pod/app /mnt rw - cgroup2 cgroup2 rw", files{"pod/memory.max": "512"}, "pod",
		},
		"hybrid with memory in v1": {"4:memory:/app\n0::/app", hybridMounts, files{"memory/app/memory.limit_in_bytes": "512"}, none},
		"hybrid with memory in v2": {"10:cpu:/\n0::/app", hybridMounts, files{"unified/app/memory.max": "512"}, "unified/app"},
		"only v1":                  {"4:memory:/app", hybridMounts, files{"unified/memory.max": "512"}, none},
		"no cgroups":               {"", "", nil, none},
	} {
		t.Run(name, func(t *testing.T) {
			root, want := newHost(t, test.membership, test.mounts, test.groups), none
			if test.want != none {
				want = filepath.Join(root, "sys/fs/cgroup", test.want)
			}
			if got, found := limitingGroup(root); got != want || found != (want != none) {
				t.Errorf("got %q, %v; want %q", got, found, want)
			}
		})
	}
}
