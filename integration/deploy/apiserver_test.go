package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// newValues turns on the sections that the charts before 0.4.0 lack.
const newValues = `{sentinel: {enabled: true}, cluster: {enabled: true},
  networkPolicy: {enabled: true, clientsFrom: [{podSelector: {}}], statusFrom: [{namespaceSelector: {matchLabels: {team: sre}}}]}}`

// TestAPIServer installs the chart under Pod Security "restricted". The controllers create
// its pods, but nothing runs them.
func TestAPIServer(t *testing.T) {
	tier.Set(t, tier.Artifacts)
	c := startControlPlane(t)
	for name, run := range map[string]func(namespace){
		"admission":    namespace.admitsPods,
		"two-releases": namespace.sharesNamespace,
		"passwords":    namespace.keepsPasswords,
		"from-0-2-0":   func(n namespace) { n.upgradesFrom(harness.Format3Release) },
		"from-0-3-0":   func(n namespace) { n.upgradesFrom(harness.Format4Release) },
		"from-0-4-0":   func(n namespace) { n.upgradesFrom(harness.UnstampedRelease) },
		"from-0-5-0":   func(n namespace) { n.upgradesFrom(harness.UnsealedRelease) },
		"from-0-6-0":   func(n namespace) { n.upgradesFrom(harness.UnpinnedRelease) },
		"from-0-7-0":   func(n namespace) { n.upgradesFrom(harness.NoConsensusRelease) },
		"from-0-8-0":   func(n namespace) { n.upgradesFrom(harness.NoHandoverRelease) },
		"from-0-9-0":   func(n namespace) { n.upgradesFrom(harness.UnanchoredRelease) },
		"from-0-10-0":  func(n namespace) { n.upgradesFrom(harness.RDBPreambleRelease) },
		"from-0-11-0":  func(n namespace) { n.upgradesFrom(harness.DualFormatRelease) },
		"from-0-12-0":  func(n namespace) { n.upgradesFrom(harness.LastRelease) },
	} {
		t.Run(name, func(t *testing.T) { run(namespace{c, t, name, c.createNamespace(t, name)}) })
	}
}

type namespace struct {
	*controlPlane
	t          *testing.T
	name, path string
}

// deploy installs or upgrades a release, and returns its objects.
func (n namespace) deploy(release, chart, values string, flags ...string) []any {
	n.t.Helper()
	out := n.helm(n.t, values, append([]string{"upgrade", "--install", release, chart, "--namespace", n.name, "--output", "json"}, flags...)...)
	var result struct{ Manifest string }
	must(n.t, json.Unmarshal(out, &result))
	return decode(n.t, []byte(result.Manifest))
}

func (n namespace) admitsPods() {
	all := n.deploy("shop", "helm", newValues, "--set", "tls.existingSecret=certs,acl.existingSecret=users")
	must(n.t, harness.Eventually(2*time.Minute, func() error {
		var pods corev1.PodList
		if err := n.call("GET", n.path+"/pods", nil, &pods); err != nil || len(pods.Items) != 5 {
			return fmt.Errorf("got %d pods, %v; want three masters and two proxies", len(pods.Items), err)
		}
		return nil
	}))
	pod := corev1.Pod{Spec: proxyPod(n.t, all)}
	pod.Name, pod.Spec.SecurityContext.SeccompProfile = "unconfined", nil
	if err := n.call("POST", n.path+"/pods", pod, nil); err == nil || !strings.Contains(err.Error(), "violates PodSecurity") {
		n.t.Errorf("a pod without a seccomp profile: got %v, want a refusal", err)
	}
}

func (n namespace) sharesNamespace() {
	for range 2 { // installation, then upgrade
		checkPrefix(n.t, n.deploy("first", "helm", ""), "redlock")
		checkPrefix(n.t, n.deploy("shop", "helm", ""), "redlock-shop")
	}
	runIn(n.t, ".", "env", "-i", "HOME="+n.t.TempDir(), "PATH="+os.Getenv("PATH"), "helm", "uninstall", "first", "--namespace", n.name, "--kubeconfig", n.kubeconfig)
	checkPrefix(n.t, n.deploy("shop", "helm", ""), "redlock-shop")
}

func (n namespace) passwords() map[string][]byte {
	n.t.Helper()
	var secret corev1.Secret
	must(n.t, n.call("GET", n.path+"/secrets/redlock", nil, &secret))
	return secret.Data
}

func (n namespace) keepsPasswords() {
	n.deploy("shop", "helm", "")
	want := n.passwords()
	for _, values := range []string{"", "existingSecret: redlock"} {
		if n.deploy("shop", "helm", values); !reflect.DeepEqual(n.passwords(), want) {
			n.t.Errorf("an upgrade with %q changed the passwords", values)
		}
	}
}

// upgradesFrom also shows that no immutable field changes.
func (n namespace) upgradesFrom(commit string) {
	n.deploy("shop", releasedChart(n.t, commit), "{replicas: 3, env: {REDLOCK_MAX_TTL: 1h}}")
	want := n.passwords()
	all := n.deploy("shop", "helm", newValues, "--reuse-values")
	checkFitTogether(n.t, all, "redlock")
	checkContains(n.t, toYAML(n.t, all), "REDLOCK_MAX_TTL", "port: 26379", "port: 7000", "value: mymaster", "team: sre")
	if !reflect.DeepEqual(n.passwords(), want) {
		n.t.Error("the upgrade changed the passwords")
	}
}
