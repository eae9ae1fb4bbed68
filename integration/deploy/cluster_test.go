package deploy

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"redlock-proxy/integration/internal/tier"
)

const clusterScript = "cluster/cluster.sh"

// checklistValues add to the chart's defaults what the production checklist recommends.
const checklistValues = "{sentinel: {enabled: true}, networkPolicy: {enabled: true}}"

// TestCluster runs the scenarios on real kubelets. It starts a cluster and runs itself again
// inside, unless "cluster.sh run" has started it.
func TestCluster(t *testing.T) {
	tier.Set(t, tier.Cluster)
	requireTools(t, "kubelet", "kubectl", "coredns", "containerd", "runc", "etcd", "helm", "busybox")
	images := buildImages(t) // the cluster has no network for Go's downloads
	if os.Getenv("CLUSTER_INSIDE") == "" {
		installRedisson(t)
		runInNewCluster(t)
		return
	}
	for tag, binary := range images {
		runIn(t, ".", clusterScript, "image", tag, binary)
	}
	c := connectToCluster(t)
	shared := createTemporaryNamespace(t, c)

	// Two cores suffice for two installations, but not for more.
	var separate sync.WaitGroup
	defer separate.Wait()
	separate.Go(func() {
		for _, s := range separateScenarios() {
			t.Run(s.name, func(t *testing.T) { playInCluster(t, s, createTemporaryNamespace(t, c)) })
		}
	})
	playInOrder(t, mainScenarios(), shared)
	separate.Wait()
	playInOrder(t, disruptiveScenarios(), shared)
}

func runInNewCluster(t *testing.T) {
	if out, err := exec.Command(clusterScript, "check").CombinedOutput(); err != nil {
		lacks(t, "something: "+string(out))
	}
	cmd := exec.Command(clusterScript, "with", os.Args[0], "-test.v", "-test.run", flag.Lookup("test.run").Value.String())
	if deadline, ok := t.Deadline(); ok {
		const teardown = 2 * time.Minute // the cluster must be gone before this test times out
		cmd.Args = append(cmd.Args, "-test.timeout", max(time.Until(deadline)-teardown, time.Second).String())
	}
	cmd.Env = append(os.Environ(), "TEST_PROXY_BINARY="+build(t))
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	must(t, cmd.Run())
}

func connectToCluster(t *testing.T) *controlPlane {
	t.Helper()
	var config struct {
		Clusters []struct{ Cluster struct{ Server string } }
		Users    []struct{ User struct{ Token string } }
	}
	path := filepath.Join(os.Getenv("CLUSTER_DIR"), "kubeconfig")
	must(t, yaml.Unmarshal([]byte(readFile(t, path)), &config))
	return &controlPlane{url: config.Clusters[0].Cluster.Server, token: config.Users[0].User.Token, kubeconfig: path, client: newAPIClient()}
}

func createTemporaryNamespace(t *testing.T, c *controlPlane) namespace {
	t.Helper()
	name := "test-" + strings.ToLower(rand.Text()[:6])
	path := c.createNamespace(t, name)
	t.Cleanup(func() { must(t, c.call("DELETE", path, object{}, nil)) })
	return namespace{c, t, name, path}
}

// playInOrder ends the test at the first failure, which can leave the installation broken.
func playInOrder(t *testing.T, scenarios []scenario, n namespace) {
	for _, s := range scenarios {
		if !t.Run(s.name, func(t *testing.T) { playInCluster(t, s, n) }) {
			t.Fatalf("the scenarios after %s did not run", s.name)
		}
	}
}

func playInCluster(t *testing.T, s scenario, n namespace) {
	n.t = t
	defer func() {
		if t.Failed() {
			t.Log(n.kubectl("get", "pods", "--output", "wide"))
			logs, _ := n.tryKubectl("logs", "--selector", "app=redlock-proxy", "--prefix", "--tail", "40") // an error is part of the output
			t.Log(logs)
		}
	}()
	s.play(&installation{namespace: n, podRunner: realNodes{n}, values: checklistValues, control: "plain-redis.kube-system.svc.cluster.local:6379"})
}

// realNodes is the podRunner of cluster.sh.
type realNodes struct{ namespace }

// dial takes the Service's address from the API server, because DNS queries get lost while a
// scenario replaces the name servers.
func (n realNodes) dial(ctx context.Context, network, address string) (net.Conn, error) {
	switch host, port, _ := net.SplitHostPort(address); {
	case host == "redlock-proxy":
		var service corev1.Service
		if err := n.call("GET", n.path+"/services/"+host, nil, &service); err != nil {
			return nil, err
		}
		address = net.JoinHostPort(service.Spec.ClusterIP, port)
	case net.ParseIP(host) == nil:
		address = net.JoinHostPort(host+"."+n.name+".svc.cluster.local.", port)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (realNodes) masterAddress(pod string) string { return pod + ".redlock-redis:6379" }

// setStale changes the whole cluster until the scenario ends.
func (n realNodes) setStale(d time.Duration) {
	set := func(d time.Duration) {
		n.kubectl("--namespace", "kube-system", "set", "env", "deployment/coredns", fmt.Sprint("TTL=", d.Seconds()))
		n.kubectl("--namespace", "kube-system", "rollout", "status", "deployment/coredns", "--timeout", "2m")
	}
	set(d)
	n.t.Cleanup(func() { set(defaultStale) })
}

// Kubernetes keeps the claim until its pod is gone.
func (n realNodes) discardVolume(pod string) {
	must(n.t, n.call("DELETE", n.path+"/persistentvolumeclaims/data-"+pod, object{}, nil))
}
