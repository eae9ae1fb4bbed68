package deploy

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// TestScheduler places the chart's pods with the real scheduler, at installation and in rollouts.
// The nodes are only objects, and each scenario has a pool of its own.
func TestScheduler(t *testing.T) {
	tier.Set(t, tier.Artifacts)
	requireTools(t, "kube-scheduler")
	c := startControlPlane(t)
	startDaemon(t, "kube-scheduler", "--kubeconfig", c.kubeconfig, "--secure-port=0", "--leader-elect=false")
	startDaemon(t, "kube-controller-manager", "--kubeconfig", c.kubeconfig, "--secure-port=0", "--leader-elect=false", "--controllers=persistentvolume-binder")
	for name, s := range map[string]struct{ nodes, zones, proxies, besideMasters int }{
		"three-nodes":   {nodes: 3, proxies: 2, besideMasters: 2},
		"three-proxies": {nodes: 3, zones: 3, proxies: 3, besideMasters: 3},
		"four-nodes":    {nodes: 4, proxies: 2, besideMasters: 1},
		"five-nodes":    {nodes: 5, proxies: 2},
		"three-zones":   {nodes: 6, zones: 3, proxies: 2},
	} {
		t.Run(name, func(t *testing.T) {
			n := namespace{c, t, name, c.createNamespace(t, name)}
			n.createPool(s.nodes, s.zones)
			for revision := range 4 {
				n.deploy("shop", "helm", fmt.Sprintf(`{replicas: %d, podLabels: {revision: "%d"}, nodeSelector: {pool: %s}, masters: {nodeSelector: {pool: %[3]s}}}`,
					s.proxies, revision, name))
				masters, proxies := n.awaitPlacement(fmt.Sprint(revision), s.proxies)
				beside := slices.DeleteFunc(slices.Clone(proxies), func(node string) bool { return !slices.Contains(masters, node) })
				if len(beside) != s.besideMasters || len(slices.Compact(slices.Sorted(slices.Values(proxies)))) != s.proxies {
					t.Errorf("revision %d: masters on %v and proxies on %v; want the proxies apart, and %d beside a master", revision, masters, proxies, s.besideMasters)
				}
			}
		})
	}
}

// stickyRelease is 0.7.0, whose chart defaults to ClientIP.
const stickyRelease = harness.NoConsensusRelease

func TestAPIServerChangesClientAffinity(t *testing.T) {
	tier.Set(t, tier.Artifacts)
	c := startControlPlane(t)
	n := namespace{c, t, "shop", c.createNamespace(t, "shop")}
	n.deploy("shop", releasedChart(t, harness.Format4Release), "")
	sticky := releasedChart(t, stickyRelease)
	for _, step := range []struct {
		chart, values string
		want          corev1.ServiceAffinity
	}{
		{sticky, "", "ClientIP"},
		{"helm", "", "None"},
		{"helm", "service: {sessionAffinity: ClientIP}", "ClientIP"},
		{"helm", "", "ClientIP"},
		{"helm", `service: {sessionAffinity: ""}`, "None"},
	} {
		n.deploy("shop", step.chart, step.values, "--reuse-values")
		var service corev1.Service
		must(t, n.call("GET", n.path+"/services/redlock-proxy", nil, &service))
		if got := service.Spec.SessionAffinity; got != step.want {
			t.Errorf("upgrade to %s with %q: got session affinity %q, want %q", step.chart, step.values, got, step.want)
		}
	}
	n.deploy("shop", "helm", "", "--reset-values")
	n.deploy("shop", releasedChart(t, harness.Format4Release), "") // a downgrade removes the field
}

// createPool creates the namespace's nodes, and a volume for each master. With no zones, nodes have no zone label.
func (n namespace) createPool(nodes, zones int) {
	for i := range nodes {
		name := fmt.Sprint(n.name, "-", i)
		labels, size := object{"pool": n.name, corev1.LabelHostname: name}, object{"cpu": "4", "memory": "16Gi", "pods": "110"}
		if zones > 0 {
			labels[corev1.LabelTopologyZone] = fmt.Sprint("zone-", i%zones)
		}
		must(n.t, n.call("POST", "/api/v1/nodes", object{"metadata": object{"name": name, "labels": labels}, "status": object{"capacity": size}}, nil))
		must(n.t, n.call("PATCH", "/api/v1/nodes/"+name, object{"spec": object{"taints": nil}}, nil)) // a new node is tainted as not ready
	}
	for i := range 3 {
		must(n.t, n.call("POST", "/api/v1/persistentvolumes", object{"metadata": object{"name": fmt.Sprint(n.name, "-", i)}, "spec": object{
			"capacity": object{"storage": "2Gi"}, "accessModes": []string{"ReadWriteOnce"}, "hostPath": object{"path": "/data"},
			"claimRef": object{"namespace": n.name, "name": fmt.Sprint("data-redlock-redis-", i)},
		}}, nil))
	}
}

// awaitPlacement returns the nodes of the masters and of the proxies, once only this revision is left.
func (n namespace) awaitPlacement(revision string, replicas int) (masters, proxies []string) {
	n.t.Helper()
	must(n.t, harness.Eventually(3*time.Minute, func() error {
		var pods corev1.PodList
		must(n.t, n.call("GET", n.path+"/pods", nil, &pods))
		masters, proxies = nil, nil
		for _, pod := range pods.Items {
			switch n.pretendToRun(pod); {
			case pod.Spec.NodeName == "":
			case pod.Labels["app"] == "redlock-redis":
				masters = append(masters, pod.Spec.NodeName)
			case pod.Labels["revision"] == revision:
				proxies = append(proxies, pod.Spec.NodeName)
			}
		}
		if len(masters) != 3 || len(proxies) != replicas || len(pods.Items) != 3+replicas {
			return fmt.Errorf("got %d pods, with masters on %v and new proxies on %v", len(pods.Items), masters, proxies)
		}
		return nil
	}))
	return masters, proxies
}

// pretendToRun reports a scheduled pod as ready for longer than minReadySeconds. It removes a
// deleted pod at once.
func (n namespace) pretendToRun(pod corev1.Pod) {
	switch path := n.path + "/pods/" + pod.Name; {
	case pod.DeletionTimestamp != nil:
		must(n.t, n.call("DELETE", path, object{"gracePeriodSeconds": 0}, nil))
	case pod.Spec.NodeName != "" && pod.Status.Phase != corev1.PodRunning:
		ready := object{"type": corev1.PodReady, "status": corev1.ConditionTrue, "lastTransitionTime": time.Now().Add(-time.Hour).UTC().Format(time.RFC3339)}
		must(n.t, n.call("PATCH", path+"/status", object{"status": object{"phase": corev1.PodRunning, "conditions": []object{ready}}}, nil))
	}
}
