package e2e

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestChangelogLinksSurviveTheNextRelease allows links only to headings that occur once. A release
// renames "Unreleased", and its headings change the numbers that tell repeated headings apart.
func TestChangelogLinksSurviveTheNextRelease(t *testing.T) {
	const name = "CHANGELOG.md"
	changelog := read(t, "../../"+name)
	out, err := exec.Command("git", "-C", "../..", "grep", "--untracked", "-I", "-n", "-o", "-E", regexp.QuoteMeta(name)+`#[[:alnum:]_-]+`).Output()
	if err != nil {
		t.Fatalf("cannot find links to the changelog: %v", err)
	}
	links := slices.Collect(strings.Lines(string(out)))
	for _, m := range regexp.MustCompile(`\]\((#[\w-]+)`).FindAllStringSubmatch(changelog, -1) {
		links = append(links, name+":"+m[1])
	}
	headings := map[string]int{}
	for _, anchor := range anchors(changelog) {
		headings[anchor]++
	}
	for _, link := range links {
		link = strings.TrimSpace(link)
		if anchor := link[strings.LastIndex(link, "#"):]; anchor == "#unreleased" || headings[anchor] != 1 {
			t.Errorf("%s: link to a release's number, or to a heading that occurs once", link)
		}
	}
}
