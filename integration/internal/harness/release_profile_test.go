package harness

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReleaseIsBuiltWithItsOwnProfile(t *testing.T) {
	for file, want := range map[string]string{"default.pgo": "-pgo=auto", "release.pgo": "-pgo=release.pgo"} {
		source := t.TempDir()
		if err := os.WriteFile(filepath.Join(source, file), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := profileFlag(source); got != want {
			t.Errorf("source with %s: got %s, want %s", file, got, want)
		}
	}
}
