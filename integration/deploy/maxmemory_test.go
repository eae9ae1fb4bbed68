package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const defaultMaxmemory = 256 << 20

// masterValues has a volume that is large enough for a maxmemory of 1gb.
func masterValues(limit, extraArgs string) string {
	return fmt.Sprintf("masters: {storage: {size: 5Gi}, resources: {limits: {memory: %s}}, extraArgs: [%s]}", limit, extraArgs)
}

// checkMaxmemory starts a master with the chart's configuration and extra arguments.
func checkMaxmemory(t *testing.T, values string, want int64) {
	t.Helper()
	all := render(t, "helm", values)
	config := writeFile(t, t.TempDir(), "redis.conf", of[*corev1.ConfigMap](t, all, "redlock-redis").Data["redis.conf"])
	args := of[*appsv1.StatefulSet](t, all, "redlock-redis").Spec.Template.Spec.Containers[0].Args
	extra := args[slices.Index(args, "$(REDISCLI_AUTH)")+1:]
	port := freePort(t)
	master := startProcess(t, "redis-server", slices.Concat([]string{config, "--bind", "127.0.0.1", "--port", port, "--dir", t.TempDir()}, extra)...)
	awaitLog(t, master, "Ready to accept")
	if got, err := harness.Do("127.0.0.1:"+port, "CONFIG", "GET", "maxmemory"); got != fmt.Sprintf(`["maxmemory" "%d"]`, want) {
		t.Errorf("%s: got %s, %v; want %d", values, got, err, want)
	}
}

func TestChartDerivesMaxmemory(t *testing.T) {
	checkMaxmemory(t, masterValues("64Mi", ""), 32<<20)
	checkMaxmemory(t, masterValues("64Mi", "--maxmemory, 48mb"), 48<<20)
}

func TestChartReadsEveryQuantity(t *testing.T) {
	tier.Set(t, tier.Variants)
	for _, limit := range strings.Fields(`100000000 "100000001" 1.5e+8 "129e6" "129E+6" "2000000000e-1" "+64Mi" 064Mi 131072Ki 511Mi 512Mi 513Mi
		.25Gi 0.3Gi 100.Mi 0.0001Ti 0.0000001Pi 0.0000000001Ei 200000k 200M 0.2G 0.0002T 0.0000002P 0.0000000002E
		128974848000m 128974848000000u 128974848000000000n 2Gi 1E 7Ei 100E`) {
		parsed := resource.MustParse(strings.Trim(limit, `"`))
		want := int64(defaultMaxmemory)
		if parsed.CmpInt64(2*defaultMaxmemory) < 0 {
			want = parsed.Value() / 2
		}
		checkMaxmemory(t, masterValues(limit, ""), want)
	}
	for _, unlimited := range []string{"masters: {resources: null}", "masters: {resources: {limits: null}}", masterValues("null", ""), masterValues("0Mi", "")} {
		checkMaxmemory(t, unlimited, defaultMaxmemory)
	}
	checkMaxmemory(t, masterValues("512m", ""), 1) // half a byte must not become "unlimited"
}

func TestChartWarnsAboutMaxmemory(t *testing.T) {
	tier.Set(t, tier.Variants)
	for _, args := range []string{"--maxmemory, 1gb", "--maxmemory, 257MB", "--maxmemory, 268435457", "--maxmemory, 269m", "--maxmemory 1g",
		"--maxmemory, 0", "--maxmemory, 1mb, --maxmemory, 1gb"} {
		checkWarnings(t, masterValues("512Mi", args), "masters.extraArgs")
	}
	for _, values := range []string{
		masterValues("512Mi", "--maxmemory, 256mb"), masterValues("512Mi", "--maxmemory, 268m"), masterValues("2Gi", "--maxmemory, 1gb"),
		masterValues("512Mi", "--maxmemory-clients, 1gb"), masterValues("null", "--maxmemory, 1gb"), masterValues("64Mi", ""),
		"masters: {external: [a, b, c], usePassword: false, extraArgs: [--maxmemory, 1gb]}",
	} {
		checkWarnings(t, values)
	}
}
