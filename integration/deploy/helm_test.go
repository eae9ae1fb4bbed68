package deploy

import (
	"encoding/json"
	"fmt"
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

// render returns the objects that an installation creates.
func render(t *testing.T, chart, values string, flags ...string) []any {
	t.Helper()
	out, err := helmTemplate(t, chart, values, append(flags, "--skip-tests")...)
	must(t, err)
	return decode(t, out)
}

// chartVersion returns the chart's appVersion.
func chartVersion(t *testing.T) string {
	t.Helper()
	return appVersion(t, "helm")
}

func appVersion(t *testing.T, dir string) string {
	t.Helper()
	var chart struct{ AppVersion string }
	must(t, yaml.Unmarshal([]byte(readFile(t, filepath.Join(dir, "Chart.yaml"))), &chart))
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
