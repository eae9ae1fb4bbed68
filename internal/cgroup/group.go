package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// limitingGroup returns the directory of the group with the lowest memory limit, among the process's
// own group in cgroup v2 and its visible ancestors. Of equal limits, the outermost is reached first,
// because its usage includes that of the others.
//
// If the memory controller belongs to cgroup v1, as on a hybrid host, no group in v2 has a limit.
func limitingGroup(root string) (dir string, found bool) {
	mount, group, mounted := ownGroup(root)
	if !mounted {
		return "", false
	}
	lowest := int64(math.MaxInt64)
	for ; ; group = filepath.Dir(group) {
		candidate := filepath.Join(root, mount, group)
		text, _ := os.ReadFile(filepath.Join(candidate, "memory.max")) // a group without the controller lacks it
		if limit, limited := parseBytes(text); limited && limit <= lowest {
			dir, lowest = candidate, limit
		}
		if group == "." {
			return dir, dir != ""
		}
	}
}

// ownGroup returns a mount point of cgroup v2, and the path of the process's group relative to it.
func ownGroup(root string) (mount, group string, found bool) {
	membership, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup")) // only Linux has these files
	mounts, _ := os.ReadFile(filepath.Join(root, "proc/self/mountinfo"))
	_, own, isMember := strings.Cut("\n"+string(membership), "\n0::")
	own, _, _ = strings.Cut(own, "\n")
	outsideNamespace := strings.HasPrefix(own+"/", "/../")
	if !isMember || outsideNamespace {
		return "", "", false
	}
	for line := range strings.Lines(string(mounts)) {
		top, point, isV2 := parseMount(line)
		if !isV2 {
			continue
		}
		// The mount that shows the most ancestors has the longest path to the group.
		path, err := filepath.Rel(top, own)
		showsGroup := err == nil && filepath.IsLocal(path)
		if showsGroup && len(path) >= len(group) {
			mount, group, found = point, path, true
		}
	}
	return mount, group, found
}

// parseMount reads a line of mountinfo; see proc(5). top is the group that appears at the mount point.
func parseMount(line string) (top, point string, isV2 bool) {
	const topField, pointField = 3, 4
	fields := strings.Fields(line)
	if !strings.Contains(line, " - cgroup2 ") || len(fields) <= pointField {
		return "", "", false
	}
	return unescape(fields[topField]), unescape(fields[pointField]), true
}

// unescape decodes the octal escapes of a path in mountinfo.
func unescape(path string) string {
	if decoded, err := strconv.Unquote(`"` + path + `"`); err == nil {
		return decoded
	}
	return path
}
