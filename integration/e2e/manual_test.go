package e2e

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func manualPages() []string {
	pages, _ := filepath.Glob("../../docs/*.md") // fails only on a malformed pattern
	return pages
}

// packageReadmes returns the pages beside the code. It does not descend into the
// client suites, which install their dependencies there.
func packageReadmes() []string {
	pages, _ := filepath.Glob("../../integration/*/README.md")
	pages = append(pages, "../../integration/README.md")
	for _, root := range []string{"../../conf", "../../internal", "../../proxy", "../../redlock", "../../resp"} {
		for depth := range 5 {
			found, _ := filepath.Glob(root + strings.Repeat("/*", depth) + "/*.md")
			pages = append(pages, found...)
		}
	}
	return pages
}

func TestEveryManualPageIsListed(t *testing.T) {
	index := read(t, "../../README.md") + read(t, "../../CONTRIBUTING.md")
	pages := manualPages()
	if len(pages) == 0 {
		t.Fatal("docs/ has no pages")
	}
	for _, page := range pages {
		if !strings.Contains(index, "](docs/"+filepath.Base(page)+")") {
			t.Errorf("neither README.md nor CONTRIBUTING.md links to %s", page)
		}
	}
}

func TestManualCitesExistingTests(t *testing.T) {
	declaration := regexp.MustCompile(`func (Test\w+)\(`)
	known := map[string]bool{"TestOnBorrow": true} // an option of redigo
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, "_test.go") {
			for _, m := range declaration.FindAllStringSubmatch(read(t, path), -1) {
				known[m[1]] = true
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	citation := regexp.MustCompile(`\bTest[A-Z]\w+`)
	for _, page := range documents() {
		for _, name := range citation.FindAllString(read(t, page), -1) {
			if !known[name] {
				t.Errorf("%s cites %s, which does not exist", page, name)
			}
		}
	}
}
