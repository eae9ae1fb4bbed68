package testenv

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// CheckGenerated fails the test unless a page has the text want between the markers start and end.
// If UPDATE_README is set, it rewrites that part of the page instead.
func CheckGenerated(t testing.TB, path, start, end, want string) {
	t.Helper()
	_, got, _, err := cutPage(path, start, end)
	if err != nil {
		t.Fatal(err)
	}
	if got == want {
		return
	}
	if os.Getenv("UPDATE_README") == "" {
		t.Fatalf("%s is stale; run this test with UPDATE_README=1 to rewrite it. Want:\n%s", path, want)
	}
	if err := WriteGenerated(path, start, end, want); err != nil {
		t.Fatal(err)
	}
}

// WriteGenerated replaces the text of a page between the markers start and end.
func WriteGenerated(path, start, end, text string) error {
	before, _, after, err := cutPage(path, start, end)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(before+start+text+end+after), 0o644)
}

// cutPage splits a page at two markers, which it leaves out.
func cutPage(path, start, end string) (before, between, after string, err error) {
	page, err := os.ReadFile(path)
	if err != nil {
		return "", "", "", err
	}
	before, rest, hasStart := strings.Cut(string(page), start)
	between, after, hasEnd := strings.Cut(rest, end)
	if !hasStart || !hasEnd {
		return "", "", "", fmt.Errorf("%s has no %q … %q", path, start, end)
	}
	return before, between, after, nil
}
