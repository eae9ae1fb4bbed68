package data

import (
	"slices"
	"testing"
)

func TestNodeLockLibrariesHaveScripts(t *testing.T) {
	for _, name := range nodeLockLibraries {
		if !slices.ContainsFunc(scripts, func(s struct{ library, sha string }) bool { return s.library == name }) {
			t.Errorf("no script belongs to %q", name)
		}
	}
}
