package status

import (
	"log/slog"
	"maps"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/proxy/internal/migrate/movable"
	"redlock-proxy/proxy/internal/migrate/moving"
	"redlock-proxy/proxy/internal/status/locktest"
)

// readmeSection is the README from a heading to the next one of its level.
func readmeSection(t *testing.T, heading string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(text), "\n"+heading+"\n")
	if !found {
		t.Fatalf("docs/monitoring.md has no %q", heading)
	}
	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}

// quoted is what a text has between backquotes.
func quoted(text string) (all []string) {
	for _, m := range regexp.MustCompile("`([^`]*)`").FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// firstColumn is what tables have between backquotes in their first column.
func firstColumn(text string) map[string]bool {
	all := map[string]bool{}
	for _, cell := range regexp.MustCompile("(?m)^\\| `.*?\\|").FindAllString(text, -1) {
		for _, name := range quoted(cell) {
			all[name] = true
		}
	}
	return all
}

// compare reports what is in only one of two lists.
func compare(t *testing.T, what string, shown, told map[string]bool) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(shown)) {
		if !told[name] {
			t.Errorf("docs/monitoring.md lacks the %s %s", what, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(told)) {
		if !shown[name] {
			t.Errorf("docs/monitoring.md tells of the %s %s, which there is not", what, name)
		}
	}
}

// testCertificates are such as are shown to clients.
type testCertificates struct{}

func (testCertificates) ShownTo() string    { return "clients" }
func (testCertificates) Expires() time.Time { return time.Unix(2e9, 0) }

// testData does not answer.
type testData struct{}

func (testData) State() (string, bool) { return "What is no lock is away.", false }
func (testData) TrialLines() []string  { return nil }
func (testData) Usage() *movable.Usage { return new(movable.Usage) }
func (testData) Strays() (int, string) { return 2, "Two are not protected." }

// TestTheOtherRedisIsToldOf where people look.
func TestTheOtherRedisIsToldOf(t *testing.T) {
	j := New(Config{Locks: locktest.Three(), Clients: clients{}, Data: testData{}, Logger: slog.New(slog.DiscardHandler)})
	if got := strings.Join(j.MastersTable(), "\n"); !strings.Contains(got, "\n\nWhat is no lock is away.\nTwo are not protected.") {
		t.Errorf("the status is %s", got)
	}
	w := httptest.NewRecorder()
	NewServer(j, Options{Page: true}).Handler().ServeHTTP(w, httptest.NewRequest("GET", "/readyz", nil))
	if got := w.Body.String(); !strings.HasSuffix(got, "\nWhat is no lock is away.\n") {
		t.Errorf("/readyz says %s", got)
	}
	w = httptest.NewRecorder()
	NewServer(j, Options{Page: true}).Handler().ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	if got := w.Body.String(); !strings.Contains(got, "What is no lock is away. Two are not protected.") {
		t.Errorf("the page is %s", got)
	}
}

// TestTheReadmeHasEveryMetric, with its labels, and no other.
func TestTheReadmeHasEveryMetric(t *testing.T) {
	j := New(Config{Locks: locktest.InAllStates(), Certificates: []Certificate{testCertificates{}}, Data: testData{}, Queue: inLine{}, Commands: []string{"ping"}, MetricsKeys: []string{"job:*"},
		Migration: moving.New(locktest.Three(), nil), Hazards: func() (patterns, backend Notice) { return }})
	families, err := j.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	shown := map[string]bool{}
	for _, f := range families {
		name, own := strings.CutPrefix(f.GetName(), "redlock_proxy_")
		if !own {
			continue
		}
		var labels []string
		for _, l := range f.Metric[0].Label {
			labels = append(labels, l.GetName())
		}
		if len(labels) > 0 {
			name += "{" + strings.Join(labels, ",") + "}"
		}
		shown[name] = true
	}
	compare(t, "metric", shown, firstColumn(readmeSection(t, "## Metrics")))
}
