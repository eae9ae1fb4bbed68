package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"redlock-proxy/integration/internal/harness"
)

// oldRelease cannot serve beside this one. Its chart has other probes, so an upgrade restarts the masters.
const oldRelease = harness.Format4Release

const (
	// usualTTL is the default of many lock libraries.
	usualTTL = 30 * time.Second
	// longTTL outlasts an interruption, and the minute for which a master's probe waits for a proxy.
	longTTL = 70 * time.Second
)

// buildImages returns the proxy's binaries, by image tag.
func buildImages(t *testing.T) map[string]string {
	t.Helper()
	images := map[string]string{"new": build(t)}
	for tag, commit := range map[string]string{"last": harness.LastRelease, "old": oldRelease} {
		binary, err := harness.BuildRelease("../..", commit)
		must(t, err)
		images[tag] = binary
	}
	return images
}

// A scenario first installs what it needs, so that it can also run alone.
type scenario struct {
	name            string
	run             func(*installation)
	needsContainers bool
}

func (s scenario) play(r *installation) {
	defer r.watchRestarts()()
	s.run(r)
}

// mainScenarios can share an installation in this order.
func mainScenarios() []scenario {
	return []scenario{
		{name: "stop-all-proxies", run: (*installation).upgradesByStoppingAllProxies},
		{name: "rollback-and-upgrade", run: (*installation).rollsBackAndUpgrades},
		{name: "helm-test", run: (*installation).passesHelmTest, needsContainers: true},
		{name: "rejects-writes", run: (*installation).replacesMasterThatRejectsWrites},
		{name: "lost-volume", run: (*installation).losesVolume},
		{name: "lost-majority", run: (*installation).losesMajority},
	}
}

// separateScenarios each need a new installation.
func separateScenarios() []scenario {
	return []scenario{
		{name: "no-proxy", run: (*installation).waitsForProxy},
		{name: "no-member", run: (*installation).drainsBesideNonMember},
		{name: "memory-limit", run: (*installation).fillsSmallMasters, needsContainers: true},
		{name: "helm-test-tls", run: (*installation).passesHelmTestWithTLSAndACL, needsContainers: true},
	}
}

// disruptiveScenarios can share an installation too, but would disturb any other in the cluster.
func disruptiveScenarios() []scenario {
	return []scenario{
		{name: "stale-dns", run: (*installation).evictsInARow},
		{name: "drain-node", run: (*installation).drainsNode, needsContainers: true},
		{name: "kill-node", run: (*installation).losesLeadersNode, needsContainers: true},
		{name: "redisson-lease", run: (*installation).losesNodeUnderRedisson, needsContainers: true},
		{name: "kill-all-nodes", run: (*installation).losesAllNodes, needsContainers: true},
	}
}

// upgradesByStoppingAllProxies follows the steps for Kubernetes in docs/upgrading.md.
func (r *installation) upgradesByStoppingAllProxies() {
	old := *r
	old.values = "env: {REDLOCK_OP_TIMEOUT: 1s}" // its default is too short for a busy machine
	chart := releasedChart(r.t, oldRelease)
	old.apply(chart, "old")
	locks := r.useLocks(longTTL)
	defer locks.finish()
	locks.outage(func() {
		old.apply(chart, "old", "--set", "replicas=0")
		r.awaitNoPod("still runs", isProxy)
		old.apply(chart, "new")
	})
	r.setStale(15 * time.Second) // longer than minReadySeconds
	r.apply("helm", "new")
	r.awaitHealth(3)
}

func (r *installation) rollsBackAndUpgrades() {
	r.apply("helm", "new")
	defer r.useLocks(usualTTL).finish()
	r.apply(releasedChart(r.t, harness.LastRelease), "last")
	r.apply("helm", "new")
	r.awaitHealth(3)
}

func (r *installation) replacesMasterThatRejectsWrites() {
	r.apply("helm", "new")
	defer r.useLocks(usualTTL).finish()
	r.want(r.connect(r.masterAddress("redlock-redis-0"), "masters"), "+OK", "CONFIG", "SET", "min-replicas-to-write", "1")
	r.awaitReady(2)
	r.evict("redlock-redis-0", 15*time.Second)
	r.awaitHealth(3)
}

func (r *installation) losesVolume() {
	r.apply("helm", "new")
	defer r.useLocks(usualTTL).finish()
	r.destroy("redlock-redis-1")
	r.awaitHealth(3)
}

func (r *installation) losesMajority() {
	r.apply("helm", "new")
	began := time.Now()
	locks := r.useLocks(longTTL)
	defer locks.finish()
	locks.outage(func() {
		r.destroy("redlock-redis-1", "redlock-redis-2") // with stale DNS, both are gone before either is reached again
		r.evict("redlock-redis-0", 3*time.Minute)
		if took := time.Since(began); took < longTTL {
			r.t.Errorf("the last master was evicted after %v, during the delayed restart", took)
		}
	})
	r.awaitHealth(3)
}

func (r *installation) evictsInARow() {
	r.apply("helm", "new")
	r.setStale(30 * time.Second)
	defer r.useLocks(usualTTL).finish()
	r.evict("redlock-redis-2", 2*time.Minute)
	r.evict("redlock-redis-1", 2*time.Minute)
	r.awaitHealth(3)
}

func (r *installation) waitsForProxy() {
	r.apply("helm", "new", "--set", "replicas=0")
	r.awaitReady(3)
	for _, p := range r.pods(isMaster) {
		if took := readySince(p).Sub(p.CreationTimestamp.Time); took < time.Minute {
			r.t.Errorf("%s, which no proxy has reached, was ready after %v", p.Name, took)
		}
	}
	r.apply("helm", "new")
	defer r.useLocks(usualTTL).finish()
	r.awaitHealth(3)
}

func (r *installation) drainsBesideNonMember() {
	const threeNodes = "--set=masters.onePerNode=false"
	r.apply("helm", "new", threeNodes)
	defer r.useLocks(usualTTL).finish()
	r.apply("helm", "new", threeNodes, "--set=masters.count=4")
	r.evict("redlock-redis-3", 15*time.Second)
	r.evict("redlock-redis-0", time.Minute)
	r.awaitReady(4)
	r.want(r.connect(proxyService, "clients"), "", "REDLOCK", "MASTERS", "ADD", r.masterAddress("redlock-redis-3"))
	r.awaitOKToStop()
	r.awaitReady(4)
}

// fillsSmallMasters shows that the masters refuse writes before the kernel kills them.
func (r *installation) fillsSmallMasters() {
	r.apply("helm", "new", "--set", "masters.resources.requests.memory=64Mi,masters.resources.limits.memory=64Mi")
	locks := r.useLocks(usualTTL)
	defer locks.finish()
	locks.outage(func() {
		proxy, value := r.connect(proxyService, "clients"), strings.Repeat("x", 500_000)
		var keys []string
		for reply := ""; !strings.Contains(reply, "OOM"); {
			if len(keys) == 200 {
				r.t.Fatalf("the masters refused none of 100 MB for lack of memory; the last reply was %s", reply)
			}
			keys = append(keys, fmt.Sprint("fill:", len(keys)))
			var err error
			reply, err = proxy.Do("SET", keys[len(keys)-1], value, "EX", "300")
			must(r.t, err)
		}
		for _, key := range keys {
			r.want(proxy, ":", "DEL", key)
		}
		r.awaitHealth(3)
	})
}

func (r *installation) passesHelmTest() {
	r.apply("helm", "new")
	defer r.useLocks(usualTTL).finish()
	r.helmTest()
}

func (r *installation) passesHelmTestWithTLSAndACL() {
	ca, err := harness.NewAuthority(r.t.TempDir(), "ca")
	must(r.t, err)
	for _, name := range []string{"proxy", "client"} {
		pair, err := ca.Issue(name, time.Now().Add(time.Hour))
		must(r.t, err)
		r.kubectl("create", "secret", "generic", name, "--from-file=tls.crt="+pair.Cert, "--from-file=tls.key="+pair.Key, "--from-file=ca.crt="+ca.File)
	}
	r.kubectl("create", "secret", "generic", "users", "--from-literal=users.acl=user tester on >secret ~* +@all", "--from-literal=password=secret")
	r.values = `{replicas: 1, masters: {count: 1}, acl: {existingSecret: users}, tls: {existingSecret: proxy, port: 7443, only: true, authClients: true},
  helmTest: {username: tester, passwordSecret: users, tlsSecret: client}}`
	r.apply("helm", "new")
	r.helmTest()
}

func (r *installation) helmTest() {
	r.t.Helper()
	out := runIn(r.t, ".", "helm", "test", "redlock", "--namespace", r.name, "--kubeconfig", r.kubeconfig)
	checkContains(r.t, out, "redlock-test", "Succeeded")
}

// drainsNode spares node1, which has the control.
func (r *installation) drainsNode() {
	r.apply("helm", "new")
	defer r.useLocks(usualTTL).finish()
	r.kubectl("drain", "node2", "--timeout", "2m")
	out, err := r.tryKubectl("drain", "node3", "--pod-selector", "app=redlock-redis", "--timeout", "3s")
	if err == nil || !strings.Contains(out, "disruption budget") {
		r.t.Errorf("a second drain: got %v, want a refusal\n%s", err, out)
	}
	r.kubectl("uncordon", "node2", "node3")
	r.awaitHealth(3)
}

// losesLeadersNode shows that every client is served again while the node is still down.
func (r *installation) losesLeadersNode() {
	r.apply("helm", "new")
	locks := r.useLocks(usualTTL)
	defer locks.finish()
	node := r.leader().Spec.NodeName
	locks.outage(func() {
		start := r.killNodes(node)
		locks.awaitProgress()
		start()
	})
}

func (r *installation) losesAllNodes() {
	r.apply("helm", "new")
	locks := r.useLocks(10 * time.Minute) // no lock may be lost, however long the nodes need to boot
	defer locks.finish()
	locks.outage(func() { r.killNodes("node1", "node2", "node3")() })
	// The power cut may have torn a write.
	for _, pod := range []string{"redlock-redis-0", "redlock-redis-1", "redlock-redis-2"} {
		master := r.connect(r.masterAddress(pod), "masters")
		r.await(30*time.Second, func() error { return checkAOFRewritten(master) })
	}
}

// leader returns the proxy that the Sentinel port announces.
func (r *installation) leader() corev1.Pod {
	r.t.Helper()
	conn, err := r.dial(r.t.Context(), "tcp", sentinelService)
	must(r.t, err)
	defer func() { _ = conn.Close() }()
	reply, err := harness.NewConn(conn).Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
	must(r.t, err)
	found := r.pods(func(p corev1.Pod) bool { return strings.Contains(reply, `"`+p.Status.PodIP+`"`) })
	if len(found) != 1 {
		r.t.Fatalf("got %d pods at the leader's address %s, want 1", len(found), reply)
	}
	return found[0]
}

// killNodes cuts the power of nodes. start boots them, and waits until their pods work again.
func (r *installation) killNodes(nodes ...string) (start func()) {
	r.t.Helper()
	restarts := map[types.UID]int32{}
	for _, p := range r.pods(func(p corev1.Pod) bool { return slices.Contains(nodes, p.Spec.NodeName) }) {
		restarts[p.UID] = restartCount(p)
		r.rebooted = append(r.rebooted, p.UID)
	}
	for _, node := range nodes {
		runIn(r.t, ".", clusterScript, "kill", node)
	}
	return func() {
		for _, node := range nodes {
			runIn(r.t, ".", clusterScript, "start", node)
		}
		r.awaitNoPod("is not back", func(p corev1.Pod) bool {
			before, killed := restarts[p.UID]
			isStale := killed && restartCount(p) == before // its kubelet has not reported yet
			return isStale || !isReady(p)
		})
		r.awaitOKToStop()
	}
}
