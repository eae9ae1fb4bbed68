package deploy

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func proxyPod(t *testing.T, all []any) corev1.PodSpec {
	t.Helper()
	return of[*appsv1.Deployment](t, all, "redlock-proxy").Spec.Template.Spec
}

func toYAML(t *testing.T, object any) string {
	t.Helper()
	text, err := yaml.Marshal(object)
	must(t, err)
	return string(text)
}

// canonical returns objects by kind and name, without their own labels, random
// passwords and the order of variables.
func canonical(t *testing.T, all []any) map[string]string {
	t.Helper()
	byName := map[string]string{}
	for _, object := range all {
		switch o := object.(type) {
		case *corev1.Secret:
			for key := range o.Data {
				o.Data[key] = nil
			}
		case *appsv1.Deployment:
			slices.SortFunc(o.Spec.Template.Spec.Containers[0].Env, func(a, b corev1.EnvVar) int { return strings.Compare(a.Name, b.Name) })
		}
		meta := object.(metav1.Object)
		meta.SetLabels(nil)
		byName[fmt.Sprintf("%T %s", object, meta.GetName())] = toYAML(t, object)
	}
	return byName
}

func checkSameObjects(t *testing.T, got, want []any) {
	t.Helper()
	if len(got) != len(want) {
		t.Errorf("got %d objects, want %d", len(got), len(want))
	}
	rendered := canonical(t, got)
	for name, text := range canonical(t, want) {
		if rendered[name] != text {
			t.Errorf("%s: got\n%s\nwant\n%s", name, rendered[name], text)
		}
	}
}

func checkContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in\n%s", part, text)
		}
	}
}

func TestChartIsThePlainManifests(t *testing.T) {
	want := manifests(t)
	proxyPod(t, want).Containers[0].Image += ":" + chartVersion(t)
	checkSameObjects(t, render(t, "helm", "createSecret: false"), want)
	runIn(t, ".", "helm", "lint", "--strict", "helm")
}

// withoutPreamble is the part of the masters' redis.conf that releases up to 0.10.0 lack.
const withoutPreamble = `# Each start rewrites the AOF. An older Redis can replay commands, but cannot read a newer RDB.
aof-use-rdb-preamble no
`

// An upgrade changes only the default tag, the proxies' disruption budget and memory limit, the probes, placement,
// session affinity, the ports of the masters' network policy, the AOF's format and one comment:
// names, selectors and volume claims stay the same.
func TestChartUpgradeKeepsObjects(t *testing.T) {
	tier.Set(t, tier.Variants)
	for _, release := range []string{
		harness.Format3Release, harness.Format4Release, harness.UnstampedRelease, harness.UnsealedRelease,
		harness.UnpinnedRelease, harness.NoConsensusRelease, harness.NoHandoverRelease, harness.UnanchoredRelease,
		harness.RDBPreambleRelease, harness.DualFormatRelease, harness.LastRelease,
	} {
		t.Run(release, func(t *testing.T) { checkChartUpgrade(t, release) })
	}
}

func checkChartUpgrade(t *testing.T, release string) {
	released := releasedChart(t, release)
	// With --reuse-values, Helm renders the new templates with the old defaults.
	reused := filepath.Join(t.TempDir(), "chart")
	runIn(t, ".", "cp", "-RL", "helm", reused)
	runIn(t, ".", "cp", filepath.Join(released, "values.yaml"), reused)
	for _, values := range []string{
		"",
		"{image: 'registry.example.com:5000/locks', replicas: 3, createSecret: false}",
		"{replicas: 0, env: {REDLOCK_REQUIREPASS_FILE: ''}}",
		"env: {REDLOCK_MASTERS: 'a:1,b:1,c:1', REDLOCK_MAXCLIENTS: 1000000, REDLOCK_STATUS_PAGE: false, REDLOCK_DRAIN_TIME: 9s}",
	} {
		want := render(t, released, values)
		for _, object := range want {
			switch o := object.(type) {
			case *appsv1.StatefulSet:
				master, current := &o.Spec.Template.Spec.Containers[0], masterContainer(t)
				master.StartupProbe, master.ReadinessProbe = current.StartupProbe, current.ReadinessProbe
			case *networkingv1.NetworkPolicy:
				o.Spec.Ingress[0].Ports = nil
			case *corev1.ConfigMap:
				o.Data["redis.conf"] = strings.Replace(o.Data["redis.conf"], "With these a master votes at once after a restart.",
					"These make a master durable. If it restarts alone, it is still resynchronized before it votes.", 1)
				if !strings.Contains(o.Data["redis.conf"], withoutPreamble) {
					o.Data["redis.conf"] = strings.Replace(o.Data["redis.conf"], "# Locks are small.", withoutPreamble+"# Locks are small.", 1)
				}
			}
		}
		adoptPlacement(t, want, values)
		proxy := &proxyPod(t, want).Containers[0]
		proxy.Image = strings.Replace(proxy.Image, ":"+appVersion(t, released), ":"+chartVersion(t), 1)
		raiseMemoryLimit := func() { proxy.Resources.Limits[corev1.ResourceMemory] = resource.MustParse("1Gi") }
		if release == harness.Format3Release {
			raiseMemoryLimit() // its values have no resources that could be reused
			proxy.ReadinessProbe.HTTPGet.Path += "?any"
			budget := &of[*policyv1.PodDisruptionBudget](t, want, "redlock-proxy").Spec
			budget.MinAvailable, budget.MaxUnavailable = nil, budget.MinAvailable
		}
		checkSameObjects(t, render(t, reused, values, "--is-upgrade"), want)
		raiseMemoryLimit()
		checkSameObjects(t, render(t, "helm", values, "--is-upgrade"), want)
	}
}

func TestChartImage(t *testing.T) {
	for value, want := range map[string]string{
		"x:1.2":       "x:1.2",
		"host:5000/x": "host:5000/x:" + chartVersion(t),
		"x@sha256:ab": "x@sha256:ab",
		"{repository: 'host:5000/x', tag: '1.10'}": "host:5000/x:1.10",
		"{tag: 20260101, digest: 'sha256:ab'}":     "redlock-proxy:20260101@sha256:ab",
	} {
		if got := proxyPod(t, render(t, "helm", "image: "+value)).Containers[0].Image; got != want {
			t.Errorf("image %s renders as %s, want %s", value, got, want)
		}
	}
}

func TestChartPodValues(t *testing.T) {
	const pod = `image: {repository: mine, tag: v9, pullPolicy: Never}, resources: {limits: {memory: 3Gi}, requests: null},
  nodeSelector: {pool: locks}, tolerations: [{key: dedicated}], priorityClassName: high, affinity: {nodeAffinity: {}},
  topologySpreadConstraints: [{topologyKey: rack}], podLabels: {team: sre, app: other}, podAnnotations: {note: hello}`
	all := render(t, "helm", `{imagePullSecrets: [{name: pull}], existingSecret: vault, env: {REDLOCK_MASTERS: ""}, `+pod+`,
  masters: {count: 5, storage: {size: 9Gi, storageClass: fast}, extraArgs: [--maxmemory, 1000000000], `+pod+`}}`)
	checkFitTogether(t, all, "redlock")
	masters := of[*appsv1.StatefulSet](t, all, "redlock-redis").Spec
	for _, pod := range []corev1.PodTemplateSpec{masters.Template, of[*appsv1.Deployment](t, all, "redlock-proxy").Spec.Template} {
		checkContains(t, toYAML(t, pod), "image: mine:v9", "imagePullPolicy: Never", "memory: 3Gi", "pool: locks", "key: dedicated",
			"priorityClassName: high", "nodeAffinity", "topologyKey: rack", "team: sre", "note: hello", "name: pull", ": vault")
		if requests := pod.Spec.Containers[0].Resources.Requests; requests != nil {
			t.Errorf("requests set to null render as %v", requests)
		}
	}
	checkContains(t, toYAML(t, masters), "replicas: 5", "storage: 9Gi", "storageClassName: fast", `"1000000000"`, "podAntiAffinity")
}

func TestChartWithOneReplicaAllowsNodeDrain(t *testing.T) {
	all := render(t, "helm", "{replicas: 1, masters: {count: 1}}")
	for _, name := range []string{"redlock-proxy", "redlock-redis"} {
		if budget := of[*policyv1.PodDisruptionBudget](t, all, name).Spec; budget.MinAvailable != nil || budget.MaxUnavailable.IntValue() != 1 {
			t.Errorf("%s cannot be evicted: %+v", name, budget)
		}
	}
}

func TestChartPrefix(t *testing.T) {
	checkPrefix(t, render(t, "helm", "fullnameOverride: jobs"), "jobs")
}

// checkPrefix checks that a release has its own names, and none of the first release.
func checkPrefix(t *testing.T, all []any, prefix string) {
	t.Helper()
	checkFitTogether(t, all, prefix)
	of[*corev1.Secret](t, all, prefix)
	for name, text := range canonical(t, all) {
		for _, first := range []string{"redlock-redis", "redlock-proxy\n", ": redlock\n"} {
			if prefix != "redlock" && strings.Contains(text, first) {
				t.Errorf("%s refers to %q of the first release", name, first)
			}
		}
	}
}

func TestChartMakesTheSecret(t *testing.T) {
	secret := of[*corev1.Secret](t, render(t, "helm", ""), "redlock").Data
	if clients, masters := secret["clients"], secret["masters"]; len(clients) < 32 || len(masters) < 32 || bytes.Equal(clients, masters) {
		t.Errorf("passwords %q and %q", clients, masters)
	}
}

func TestChartMonitoring(t *testing.T) {
	requireTools(t, "promtool")
	all := render(t, "helm", "{podMonitor: {enabled: true, labels: {release: kps}}, prometheusRule: {enabled: true}}")
	checkContains(t, toYAML(t, of[*podMonitor](t, all, "redlock-proxy")), "release: kps", "port: status", "replacement: redlock/prod/shop")
	rules := string(of[*prometheusRule](t, all, "redlock-proxy").Spec)
	if got, want := strings.Count(rules, "redlock/prod/shop"), strings.Count(readFile(t, "../observe/alerts.yml"), "- alert:"); got != want {
		t.Errorf("%d alerts are scoped to the release, want %d", got, want)
	}
	checkContains(t, rules, "{{ $labels.instance }}", `"absent(up{job=\"redlock/prod/shop\"})"`)
	runIn(t, ".", "promtool", "check", "rules", writeFile(t, t.TempDir(), "rules.yml", rules))
}
