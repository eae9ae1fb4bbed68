package conf

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
)

// release is this source tree's version. The Dockerfile and the chart repeat it.
const release = "0.12.0"

// BuildVersion is the version of this binary: the one given to the linker, or else the
// release number.
func BuildVersion(linked string) string { return cmp.Or(linked, release) }

// VersionLine is what --version prints. An empty commit defaults to the one that the
// Go tool recorded, if any.
func VersionLine(linked, commit string) string {
	if commit = cmp.Or(commit, recordedCommit()); commit != "" {
		commit = "commit " + commit + ", "
	}
	return fmt.Sprintf("redlock-proxy %s (%s%s)", BuildVersion(linked), commit, runtime.Version())
}

func recordedCommit() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	var commit, dirty string
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = fmt.Sprintf("%.12s", s.Value)
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "+dirty"
		}
	}
	return commit + dirty
}
