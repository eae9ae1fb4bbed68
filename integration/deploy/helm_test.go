package deploy

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"redlock-proxy/integration/internal/harness"
)

type customResource struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              json.RawMessage `json:"spec"`
}

type (
	podMonitor     customResource
	prometheusRule customResource
)

// helmTemplate renders a chart as the release "shop".
func helmTemplate(t *testing.T, chart, values string, flags ...string) ([]byte, error) {
	t.Helper()
	return runHelm(t, values, append([]string{"template", "shop", chart, "--namespace", "prod"}, flags...)...)
}

// runHelm gives Helm an empty environment, so that it cannot find the developer's cluster.
func runHelm(t *testing.T, values string, args ...string) ([]byte, error) {
	t.Helper()
	requireTools(t, "helm")
	cmd := exec.Command("helm", append(args, "--values", "-")...)
	var stderr strings.Builder
	cmd.Env, cmd.Stdin, cmd.Stderr = []string{"HOME=" + t.TempDir()}, strings.NewReader(values), &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("helm %q: %w\n%s", args, err, &stderr)
	}
	return out, nil
}

func render(t *testing.T, chart, values string, flags ...string) []any {
	t.Helper()
	out, err := helmTemplate(t, chart, values, flags...)
	must(t, err)
	return decode(t, out)
}

// chartVersion returns the chart's appVersion.
func chartVersion(t *testing.T) string {
	t.Helper()
	var chart struct{ AppVersion string }
	must(t, yaml.Unmarshal([]byte(readFile(t, "helm/Chart.yaml")), &chart))
	return chart.AppVersion
}

// releasedChart returns the directory of a release's chart.
func releasedChart(t *testing.T, commit string) string {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", commit).Run() != nil {
		lacks(t, "the git history up to "+commit)
	}
	dir, err := harness.ReleaseSource("../..", commit)
	must(t, err)
	return filepath.Join(dir, "integration", "deploy", "helm")
}

// discovery returns the API server's pages that list its resource types.
func discovery(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{"/version": `{"major":"1","minor":"33","gitVersion":"v1.33.0"}`, "/api": `{"versions":["v1"]}`}
	put := func(path string, page any) {
		text, err := json.Marshal(page)
		must(t, err)
		pages[path] = string(text)
	}
	resources := map[string][]metav1.APIResource{}
	for name := range kinds {
		version, kind, _ := strings.Cut(name, " ")
		resources[version] = append(resources[version], metav1.APIResource{Name: strings.ToLower(kind) + "s", Kind: kind, Namespaced: true})
	}
	var groups metav1.APIGroupList
	for version, list := range resources {
		path := "/api/v1"
		if group, _, named := strings.Cut(version, "/"); named {
			path = "/apis/" + version
			groups.Groups = append(groups.Groups, metav1.APIGroup{Name: group, Versions: []metav1.GroupVersionForDiscovery{{GroupVersion: version, Version: "v1"}}})
		}
		put(path, metav1.APIResourceList{GroupVersion: version, APIResources: list})
	}
	put("/apis", groups)
	return pages
}

// fakeCluster serves enough of the Kubernetes API for Helm's lookup function, and
// returns the flags that point Helm at it. Objects are keyed like "services/name".
func fakeCluster(t *testing.T, objects map[string]string) []string {
	t.Helper()
	pages := discovery(t)
	for path, object := range objects {
		pages["/api/v1/namespaces/prod/"+path] = object
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page, found := pages[r.URL.Path]
		if !found {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, page)
	}))
	t.Cleanup(server.Close)
	return []string{"--dry-run=server", "--disable-openapi-validation", "--kube-apiserver", server.URL}
}

// ownership is the metadata that Helm puts on the objects of a release.
func ownership(release string) string {
	return `"metadata":{"labels":{"app.kubernetes.io/managed-by":"Helm"},
		"annotations":{"meta.helm.sh/release-namespace":"prod","meta.helm.sh/release-name":"` + release + `"}}`
}
