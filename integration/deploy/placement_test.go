package deploy

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"redlock-proxy/integration/internal/tier"
)

// adoptPlacement gives a released chart's objects the current placement of proxies and clients,
// and the current liveness probe. All of these fields are mutable.
func adoptPlacement(t *testing.T, released []any, values string) {
	t.Helper()
	current := proxyPod(t, render(t, "helm", values))
	pod := &of[*appsv1.Deployment](t, released, "redlock-proxy").Spec.Template.Spec
	pod.Affinity, pod.TopologySpreadConstraints = current.Affinity, current.TopologySpreadConstraints
	pod.Containers[0].LivenessProbe = current.Containers[0].LivenessProbe
	of[*corev1.Service](t, released, "redlock-proxy").Spec.SessionAffinity = corev1.ServiceAffinityNone
}

func TestChartClientAffinity(t *testing.T) {
	tier.Set(t, tier.Variants)
	for values, want := range map[string]corev1.ServiceAffinity{
		"":                                 "None",
		"service: {sessionAffinity: null}": "None",
		"service: {sessionAffinity: None}": "None",

		"service: {sessionAffinity: ClientIP}":                              "ClientIP",
		"service: {type: LoadBalancer, sessionAffinity: ClientIP}":          "ClientIP",
		"{service: {sessionAffinity: ClientIP}, sentinel: {enabled: true}}": "ClientIP",
	} {
		if got := of[*corev1.Service](t, render(t, "helm", values), "redlock-proxy").Spec.SessionAffinity; got != want {
			t.Errorf("%q: got session affinity %q, want %q", values, got, want)
		}
	}
	if _, err := helmTemplate(t, "helm", "service: {sessionAffinity: false}"); err == nil || !strings.Contains(err.Error(), "ClientIP") {
		t.Errorf("sessionAffinity false: got %v, want an error that lists the valid values", err)
	}
}

func TestChartNotesSendRedissonToTheSentinelPort(t *testing.T) {
	const address = `://redlock-proxy.shop:26379")`
	for values, want := range map[string][]string{
		"":                                       {"Redisson", "sentinel.enabled=true"},
		"sentinel: {enabled: true, name: locks}": {`setMasterName("locks")`, "setCheckSentinelsList(false)", `("redis` + address},
		"{sentinel: {enabled: true}, tls: {existingSecret: certs, only: true}}": {`("rediss` + address},
	} {
		out, err := runHelm(t, values, "install", "shop", "helm", "--namespace=shop", "--dry-run=client")
		must(t, err)
		_, notes, _ := strings.Cut(string(out), "\nNOTES:\n")
		checkContains(t, notes, want...)
	}
}

// A Service never closes a connection, so a pool stays on a hung proxy until the kubelet kills it.
// That must happen within a third of a 30 s lease, but not during a short stall.
func TestManifestsKillAHungProxyInTime(t *testing.T) {
	const minimumGrace = 2 // seconds that the kubelet always waits before SIGKILL
	pod := proxyPod(t, manifests(t))
	probe, grace := pod.Containers[0].LivenessProbe, pod.TerminationGracePeriodSeconds
	if probe.TerminationGracePeriodSeconds != nil {
		grace = probe.TerminationGracePeriodSeconds
	}
	timeout := time.Duration(max(probe.TimeoutSeconds, 1)) * time.Second
	period := max(time.Duration(probe.PeriodSeconds)*time.Second, timeout)
	tolerated := time.Duration(probe.FailureThreshold-1)*period + timeout
	if killed := tolerated + period + time.Duration(max(*grace, minimumGrace))*time.Second; killed > 10*time.Second || tolerated < 5*time.Second {
		t.Errorf("a stall of %v is tolerated, and a hung proxy is killed after %v; want at least 5s and at most 10s", tolerated, killed)
	}
}

func TestChartProxyAntiAffinity(t *testing.T) {
	tier.Set(t, tier.Variants)
	term := func(weight, app, more string) string {
		return "{weight: " + weight + ", podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: " + app + "}}, " + more + "}},"
	}
	avoids := func(terms string) string {
		return "podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [" + terms + "]}"
	}
	proxies, masters := term("100", "redlock-proxy", "matchLabelKeys: [pod-template-hash]"), term("75", "redlock-redis", "")
	for values, want := range map[string]string{
		"":               avoids(proxies + masters),
		"affinity: null": avoids(proxies + masters),
		"masters: {external: [a, b, c], usePassword: false}": avoids(proxies),
		"env: {REDLOCK_MASTERS: 'a,b,c'}":                    avoids(proxies),
		"affinity: {" + avoids(term("1", "shop", "")) + "}":  avoids(term("1", "shop", "")),
		"affinity: {nodeAffinity: {}}":                       "nodeAffinity: {}",
	} {
		checkYAML(t, proxyPod(t, render(t, "helm", values)).Affinity, want)
	}
	old := proxyPod(t, render(t, "helm", "", "--kube-version", "v1.30.9-eks-1"))
	if text := toYAML(t, old); strings.Contains(text, "matchLabelKeys") || !strings.Contains(text, "podAntiAffinity") {
		t.Errorf("Kubernetes 1.30: want anti-affinity without matchLabelKeys, got\n%s", text)
	}
}
