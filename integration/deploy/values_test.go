package deploy

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestVersionsAgree(t *testing.T) {
	version := chartVersion(t)
	checkContains(t, runIn(t, ".", build(t), "--version"), "redlock-proxy "+version+" (")
	checkContains(t, readFile(t, "../../Dockerfile"), "ARG VERSION="+version+"\n")
	checkContains(t, readFile(t, "helm/Chart.yaml"), "\nversion: "+version+"\n")
}

func TestChartRejectsBadValues(t *testing.T) {
	tier.Set(t, tier.Variants)
	for values, want := range map[string]string{
		"consensusKeys: true":                 "consensusKeys",
		"replicas: two":                       "replicas",
		"image: {tag: 1.10}":                  "tag",
		"master: {count: 5}":                  "'master'",
		"networkpolicy: {enabled: true}":      "networkPolicy",
		"masters: {cuont: 5}":                 "cuont",
		"masters: {count: 0}":                 "count",
		"tls: {only: true}":                   "tls.existingSecret",
		"masters: {external: [a, b, c]}":      "masters.usePassword",
		"masters: {tls: {existingSecret: x}}": "masters.external",

		"env: {REDLOCK_METRICS_PASSWORD: }":      "env.REDLOCK_METRICS_PASSWORD has no value",
		"env: {REDLOCK_LOCK_KEYS: ['a*', 'b*']}": `write "a*,b*"`,
		"env: {REDLOCK_DATA_KEYS: ['a*', 'b*']}": "run REDLOCK MOVE DATA first",
		"env: {REDLOCK_LOCK_KEYS: []}":           "env.REDLOCK_LOCK_KEYS is a list",
		"env: {REDLOCK_LOCK_KEYS: }":             "env.REDLOCK_LOCK_KEYS has no value",
		"env: {REDLOCK_UNIQUE_TOKENS: {job}}":    "is a map",
		"env: {REDLOCK_REQUIREPASS: [secret]}":   "env.REDLOCK_REQUIREPASS is a list",
		"env: {REDLOCK_DATA: {valueFrom: {}}}":   "use extraEnv",

		"tls: {existingSecret: x, port: 6379}":                                   "tls.port must differ from service.port",
		"sentinel: {enabled: true, port: 6379}":                                  "sentinel.port must differ from service.port",
		"networkPolicy: {statusFrom: [{podSelector: {app: prometheus}}]}":        "'app'",
		"{networkPolicy: {enabled: true}, podMonitor: {enabled: true}}":          "networkPolicy.statusFrom",
		"{networkPolicy: {enabled: true}, env: {REDLOCK_SENTINEL_LISTEN: ':1'}}": "sentinel.enabled",
	} {
		if _, err := helmTemplate(t, "helm", values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error naming %s", values, err, want)
		}
	}
}

// Each of these gave a working proxy with the chart and the binary of release 0.3.0.
func TestChartAcceptsReleasedValues(t *testing.T) {
	tier.Set(t, tier.Variants)
	released := releasedChart(t, harness.Format4Release)
	for name, values := range map[string]string{
		"protocols":         "env: {REDLOCK_TLS_PROTOCOLS: [TLSv1.3]}",
		"empty patterns":    "env: {REDLOCK_LOG_LOCKS: , REDLOCK_UNIQUE_TOKENS: {}, REDLOCK_WAIT: []}",
		"empty name":        "env: {REDLOCK_QUORUM_NAME: }",
		"unused settings":   "env: {REDLOCK_TLS_CERT_FILE: , REDLOCK_DATA_PASSWORD: , REDLOCK_SENTINEL_NAME: , REDLOCK_VERSION: [1]}",
		"foreign variables": "env: {TEAM: , ZONES: [a], OWNER: {a: b}}",
		"unknown keys":      "{common: &env {REDLOCK_MAX_TTL: 1h}, env: *env, nameOverride: ''}",
	} {
		t.Run(name, func(t *testing.T) {
			got := environment(proxyPod(t, render(t, "helm", values)).Containers[0])
			checkYAML(t, got, toYAML(t, environment(proxyPod(t, render(t, released, values)).Containers[0])))
			checkSettings(t, got)
		})
	}
}

func TestChartAsSubchart(t *testing.T) {
	parent := t.TempDir()
	writeFile(t, parent, "Chart.yaml", `{apiVersion: v2, name: shop, version: 1.0.0,
  dependencies: [{name: redlock-proxy, version: "*", condition: redlock-proxy.enabled}]}`)
	writeFile(t, parent, "charts/.keep", "")
	runIn(t, ".", "cp", "-RL", "helm", filepath.Join(parent, "charts", "redlock-proxy"))
	all := render(t, parent, "{global: {team: sre}, redlock-proxy: {enabled: true, x-pool: &p {pool: locks}, nodeSelector: *p}}")
	checkContains(t, toYAML(t, proxyPod(t, all)), "pool: locks")
}

func TestChartPassesListsThatTheProxyReads(t *testing.T) {
	env := environment(proxyPod(t, render(t, "helm", `env: {REDLOCK_MASTERS: ["a:1", "b:1", "c:1"], REDLOCK_WAIT: [a*=1s, b*=2s],
  REDLOCK_UNIQUE_TOKENS: [c*, d*], REDLOCK_METRICS_KEYS: [e*, f*], REDLOCK_LOG_LOCKS: [g*, h*]}`)).Containers[0])
	checkContains(t, printedConfig(t, env), "a:1,b:1,c:1", "a*=1s,b*=2s", "c*,d*", "e*,f*", "g*,h*")
}

func TestChartSetsConsensusKeys(t *testing.T) {
	for _, values := range []string{
		`consensusKeys: ["*:leader", "{a}:*"]`,
		`{consensusKeys: [overridden], env: {REDLOCK_CONSENSUS_KEYS: ["*:leader", "{a}:*"]}}`,
	} {
		env := environment(proxyPod(t, render(t, "helm", values)).Containers[0])
		checkContains(t, printedConfig(t, env), "*:leader,{a}:*")
	}
}

// printedConfig returns the settings that the proxy reads from an environment, without its files.
func printedConfig(t *testing.T, env map[string]string) string {
	t.Helper()
	command := []string{"-i"}
	for name, value := range env {
		if !strings.HasSuffix(name, "_FILE") {
			command = append(command, name+"="+value)
		}
	}
	return runIn(t, ".", "env", append(command, build(t), "--print-config")...)
}

func TestChartWarnsAboutDoubtfulValues(t *testing.T) {
	for values, want := range map[string][]string{
		`{image: {tag: "7.0"}, replicaCount: 3, masters: {image: {repository: "valkey:9"}},
  env: {REDLOCK_REQUIREPASS: "012345", REDLOCK_MAXCLIENTS: 5, REDLOCK_MASTERS: null}}`: nil,
		`{image: {tag: 7.0}, masters: {image: {tag: 8.0}},
  env: {REDLOCK_REQUIREPASS: 012345, REDLOCK_METRICS_PASSWORD: yes}}`: {"env.REDLOCK_METRICS_PASSWORD", "env.REDLOCK_REQUIREPASS", "image.tag", "masters.image.tag"},
		`{x-pool: 1, common: 1, env: {REDLOCK_LOG_LOCKS: , REDLOCK_WAIT: []}}`: {"common", "env.REDLOCK_LOG_LOCKS"},
		`{image: {repository: "x:1", tag: v2}, replicas: 3, replicaCount: 4,
  networkPolicy: {statusFrom: [{podSelector: {}}]}}`: {"image.tag", "replicas", "networkPolicy"},
	} {
		checkWarnings(t, values, want...)
	}
}

// checkWarnings compares the first words of the warnings in the chart's notes.
func checkWarnings(t *testing.T, values string, want ...string) {
	t.Helper()
	out, err := runHelm(t, values, "install", "shop", "helm", "--dry-run=client")
	must(t, err)
	_, notes, _ := strings.Cut(string(out), "\nNOTES:\n")
	checkContains(t, notes, "redis://redlock-proxy")
	var got []string
	for _, warning := range regexp.MustCompile(`(?m)^WARNING: (\S+)`).FindAllStringSubmatch(notes, -1) {
		got = append(got, warning[1])
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: got warnings about %q, want %q", values, got, want)
	}
}

// checkYAML compares an object with the YAML text of one.
func checkYAML[T any](t *testing.T, got T, text string) {
	t.Helper()
	var want T
	must(t, yaml.UnmarshalStrict([]byte(text), &want))
	if got, want := toYAML(t, got), toYAML(t, want); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestChartPorts(t *testing.T) {
	all := render(t, "helm", "{sentinel: {enabled: true, port: 5000, name: locks}, cluster: {enabled: true, port: 5001}}")
	checkFitTogether(t, all, "redlock")
	checkYAML(t, of[*corev1.Service](t, all, "redlock-proxy").Spec.Ports, `[{name: redis, port: 6379, targetPort: redis},
  {name: sentinel, port: 5000, targetPort: sentinel}, {name: cluster, port: 5001, targetPort: cluster}]`)
	proxy := proxyPod(t, all).Containers[0]
	checkYAML(t, proxy.Ports, `[{name: redis, containerPort: 6379}, {name: sentinel, containerPort: 26379},
  {name: cluster, containerPort: 7000}, {name: status, containerPort: 9100}]`)
	env := environment(proxy)
	checkYAML(t, []string{env["REDLOCK_SENTINEL_LISTEN"], env["REDLOCK_SENTINEL_NAME"]}, `["0.0.0.0:26379", locks]`)
	checkYAML(t, []string{env["REDLOCK_CLUSTER_LISTEN"], env["REDLOCK_CLUSTER_NAME"]}, `["0.0.0.0:7000", redlock.prod]`)
}

func TestChartNetworkPolicy(t *testing.T) {
	const proxies = "podSelector: {matchLabels: {app: redlock-proxy}}"
	for values, ingress := range map[string]string{
		"{networkPolicy: {enabled: true}, service: {port: 1}}": "[{ports: [{port: 6379}]}]",
		`{sentinel: {enabled: true}, tls: {existingSecret: certs, only: true},
  networkPolicy: {enabled: true, clientsFrom: [{podSelector: {}}], statusFrom: [{ipBlock: {cidr: 10.0.0.0/8}}]}}`: `[
  {ports: [{port: 6380}, {port: 26379}], from: [{podSelector: {}}, {` + proxies + `}, {podSelector: {matchLabels: {app: redlock-test}}}]},
  {ports: [{port: 9100}], from: [{ipBlock: {cidr: 10.0.0.0/8}}]}]`,
	} {
		policy := of[*networkingv1.NetworkPolicy](t, render(t, "helm", values), "redlock-proxy")
		checkYAML(t, policy.Spec, "{"+proxies+", policyTypes: [Ingress], ingress: "+ingress+"}")
	}
}
