package testenv

import (
	"os"
	"strings"
	"testing"
)

// CheckGenerated fails the test unless a page has the text want between the markers start and end.
// If UPDATE_README is set, it rewrites that part of the page instead.
func CheckGenerated(t testing.TB, path, start, end, want string) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, hasStart := strings.Cut(string(page), start)
	got, after, hasEnd := strings.Cut(rest, end)
	if !hasStart || !hasEnd {
		t.Fatalf("%s has no %q … %q", path, start, end)
	}
	if got == want {
		return
	}
	if os.Getenv("UPDATE_README") == "" {
		t.Fatalf("%s is stale; run this test with UPDATE_README=1 to rewrite it. Want:\n%s", path, want)
	}
	if err := os.WriteFile(path, []byte(before+start+want+end+after), 0o644); err != nil {
		t.Fatal(err)
	}
}
