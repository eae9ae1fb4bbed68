package deploy

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
)

// A service mesh delivers connections on a port of its own: Linkerd on 4143, and Istio's ambient
// mode on 15008. A policy that admitted only the port of Redis would then block all locks.
func TestMastersAdmitOnlyTheProxiesOnEveryPort(t *testing.T) {
	const want = `{podSelector: {matchLabels: {app: redlock-redis}}, policyTypes: [Ingress],
  ingress: [{from: [{podSelector: {matchLabels: {app: redlock-proxy}}}]}]}`
	for name, all := range map[string][]any{"manifests": manifests(t), "chart": render(t, "helm", "")} {
		t.Run(name, func(t *testing.T) {
			checkYAML(t, of[*networkingv1.NetworkPolicy](t, all, "redlock-redis").Spec, want)
		})
	}
}
