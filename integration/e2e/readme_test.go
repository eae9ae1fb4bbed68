package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// notRun are the blocks of the documents, by the start of their first line, that
// are not run by TestTheReadmesCommands, and why.
var notRun = map[string]string{
	"for port in":                       "run by TestTheReadmesThreeMasters",
	"go run . --listen 6381":            "run by TestTheReadmesThreeMasters",
	"$ redis-cli -p 6380 set job":       "run by TestTheReadmesThreeMasters",
	"for host in proxy-1":               "run by TestRunbookRotatesThePasswordUnderTraffic",
	"for host in redis-1":               "run by TestRunbookRestartsTheMasters",
	"./check.sh":                        "run by integration/run.sh",
	"user redlock on":                   "run by TestDocumentedMasterACL",
	"UPDATE report":                     "no command: clients/python/fencing.py does it",
	"docker build":                      "run by integration/run.sh artifacts",
	"docker compose":                    "pulls images; the file is read by TestCompose in integration/deploy",
	"# compose.yaml":                    "run by TestRelease in integration/deploy",
	"container, err := tcredis":         "needs Docker; TestCommandLinesOfTestcontainers",
	"kubectl":                           "needs a cluster; TestManifestsFitTogether in integration/deploy",
	"helm install":                      "needs a cluster; TestAPIServer in integration/deploy",
	"integration/deploy/release":        "run by TestRelease in integration/deploy",
	"redlock-proxy-check-config":        "run by TestPackageUnderSystemd in integration/deploy",
	"install -m 640":                    "run by TestPackageUnderSystemd in integration/deploy",
	"redlock-proxy --sentinel-listen":   "needs fixed ports; failover_sentinel_test.go chooses its own",
	"redlock-proxy run":                 "needs remote hosts; run_linux_test.go starts its own proxies",
	"command: [/redlock-proxy, run":     "needs a cluster; integration/deploy runs it as the image's entry point",
	"sentinel = Sentinel":               "Python: clients/python/failover.py",
	"new RedisLockProvider":             "Java: compare/agents/Agent.java",
	"String[] sentinels":                "Java: TestManualShowsTheTestedRedissonConfiguration",
	"redlock-proxy --cluster-listen":    "needs fixed ports; failover_cluster_test.go chooses its own",
	"nodes = [ClusterNode":              "Python: clients/python/cluster.py",
	"user ops on":                       "no command: a file that TestUsersOfTheReadme reads",
	"$ redis-cli -p 6380 redlock locks": "run by TestRunbookCommands",
	"time=":                             "no command: sample output",
	"appendonly yes":                    "no command: run by TestTheReadmesPersistence",
	"maxslewrate":                       "no command: a line of chrony.conf",
	"cd integration":                    "run by integration/run.sh",
	`{"language":`:                      "no command: a line of results.json",
	"lock clients ──":                   "a picture",
	"client := redis.NewClient":         "Go: clients/go",
	"const redlock = new Redlock":       "JavaScript: clients/node",
	"r = redis.Redis":                   "Python: clients/python",
}

// documents are the manual and the pages for contributors.
func documents() []string {
	return slices.Concat([]string{"../../README.md", "../../CONTRIBUTING.md"}, manualPages(), packageReadmes())
}

// block is a piece of code in a document.
type block struct {
	section string // under "## …"
	lines   []string
}

// blocksOf returns the code in a document: what is fenced, and what is indented
// by four or more, three more inside a list.
func blocksOf(t *testing.T, path string) (all []block) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	section, fenced, open := "", false, false
	indented := regexp.MustCompile(`^( {4}| {7})\S`)
	for line := range strings.SplitSeq(string(text), "\n") {
		fence := strings.HasPrefix(line, "```")
		switch {
		case fence:
			fenced = !fenced
			open = false
			continue
		case !fenced && strings.HasPrefix(line, "## "):
			section = line[3:]
		}
		if !fenced && !indented.MatchString(line) && (!open || !strings.HasPrefix(line, "      ")) {
			open = false
			continue
		}
		if !open {
			all = append(all, block{section: section})
			open = true
		}
		last := &all[len(all)-1]
		last.lines = append(last.lines, strings.TrimSpace(line))
	}
	return all
}

// TestLinksLeadSomewhere: to a file that there is, and to a heading in it.
func TestLinksLeadSomewhere(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^):\s]*?)(#[^)\s]*)?\)`)
	for _, path := range append(documents(), "../../CHANGELOG.md") {
		for _, m := range link.FindAllStringSubmatch(read(t, path), -1) {
			to := path
			if m[1] != "" {
				to = filepath.Join(filepath.Dir(path), m[1])
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s: %v", path, err)
			} else if m[2] != "" && !slices.Contains(anchors(read(t, to)), m[2]) {
				t.Errorf("%s: %s has no heading %s", path, to, m[2])
			}
		}
	}
}

// anchors are the names that headings have in links.
func anchors(text string) (names []string) {
	for _, m := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(text, -1) {
		name := regexp.MustCompile(`[^\w\s-]`).ReplaceAllString(strings.ToLower(m[1]), "")
		names = append(names, "#"+strings.ReplaceAll(name, " ", "-"))
	}
	return names
}

// script joins what a block has for the shell.
func (b block) script() string { return strings.Join(b.lines, "\n") }

// TestTheReadmesCommands runs every command of the documents, one section after
// the other, as a user would who has masters of those names. What is not run has
// to be in notRun.
func TestTheReadmesCommands(t *testing.T) {
	unused := map[string]bool{}
	for start := range notRun {
		unused[start] = true
	}
	for _, path := range documents() {
		if filepath.Base(path) == "production.md" { // TestWalkThrough in integration/deploy runs all of it
			continue
		}
		sections := map[string][]block{}
		var order []string
		for _, b := range blocksOf(t, path) {
			if start := skipped(b); start != "" {
				delete(unused, start)
				continue
			}
			if slices.Contains(runbooks, path) {
				continue // run with passwords in manual_runbook_test.go
			}
			if sections[b.section] == nil {
				order = append(order, b.section)
			}
			sections[b.section] = append(sections[b.section], b)
		}
		for _, section := range order {
			t.Run(path+"/"+section, func(t *testing.T) { playSection(t, sections[section]) })
		}
	}
	for start := range unused {
		t.Errorf("no document has a block that begins with %q any more", start)
	}
}

func skipped(b block) string {
	for start := range notRun {
		if strings.HasPrefix(b.lines[0], start) {
			return start
		}
	}
	return ""
}

// TestTheReadmesPersistence: a redis-server takes the configuration.
func TestTheReadmesPersistence(t *testing.T) {
	for _, b := range blocksOf(t, "../../docs/deployment.md") {
		if b.lines[0] != "appendonly yes" {
			continue
		}
		file := filepath.Join(t.TempDir(), "redis.conf")
		if err := os.WriteFile(file, []byte(b.script()+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		port, err := harness.FreePort()
		if err != nil {
			t.Fatal(err)
		}
		r, err := harness.Start("redis-server", []string{file, "--port", fmt.Sprint(port), "--dir", t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.Kill)
		eventually(t, soon, func() error {
			_, err := harness.Do(harness.LocalAddr(port), "PING")
			return err
		})
		if got := do(t, harness.LocalAddr(port), "CONFIG", "GET", "appendfsync"); got != `["appendfsync" "always"]` {
			t.Errorf("CONFIG GET appendfsync: %s", got)
		}
		return
	}
	t.Fatal("there is no such block")
}
