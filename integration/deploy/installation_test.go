package deploy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"redlock-proxy/integration/internal/harness"
)

// The addresses of the proxies' Service.
const (
	proxyService    = "redlock-proxy:6379"
	sentinelService = "redlock-proxy:26379"
)

// defaultStale is how long a master's name keeps its old address, as in cluster/addons.yaml.
const defaultStale = 5 * time.Second

// A podRunner runs the pods of one namespace.
type podRunner interface {
	// dial connects as a pod of the namespace would.
	dial(ctx context.Context, network, address string) (net.Conn, error)
	// masterAddress is the address under which the proxies know a master.
	masterAddress(pod string) string
	// setStale sets how long a master's name keeps its old address.
	setStale(time.Duration)
	// discardVolume gives a master an empty volume when its pod is next deleted.
	discardVolume(pod string)
}

// installation is the Helm release "redlock" during one scenario.
type installation struct {
	namespace
	podRunner
	values   string      // for every chart since 0.4.0
	control  string      // address of a plain Redis that shows when the machine is slow
	rebooted []types.UID // the pods whose node the scenario has killed
}

// apply is helm install or helm upgrade. It returns when the replaced pods have exited.
func (r *installation) apply(chart, tag string, flags ...string) {
	r.t.Helper()
	r.helm(r.t, r.values, append([]string{"upgrade", "--install", "redlock", chart, "--namespace", r.name, "--wait", "--timeout", "10m",
		"--reset-values", "--set", "image.tag=" + tag}, flags...)...)
	r.awaitNoPod("is still terminating", func(p corev1.Pod) bool { return p.DeletionTimestamp != nil })
}

func (n namespace) tryKubectl(args ...string) (string, error) {
	out, err := exec.Command("kubectl", append([]string{"--kubeconfig", n.kubeconfig, "--cache-dir", n.t.TempDir(), "--namespace", n.name}, args...)...).CombinedOutput()
	return string(out), err
}

func (n namespace) kubectl(args ...string) string {
	n.t.Helper()
	out, err := n.tryKubectl(args...)
	if err != nil {
		n.t.Fatalf("kubectl %q: %v\n%s", args, err, out)
	}
	return out
}

func isMaster(p corev1.Pod) bool { return p.Labels["app"] == "redlock-redis" }
func isProxy(p corev1.Pod) bool  { return p.Labels["app"] == "redlock-proxy" }

// readySince is zero for a pod that is unready or terminating.
func readySince(p corev1.Pod) time.Time {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue && p.DeletionTimestamp == nil {
			return c.LastTransitionTime.Time
		}
	}
	return time.Time{}
}

func isReady(p corev1.Pod) bool { return !readySince(p).IsZero() }

func restartCount(p corev1.Pod) (n int32) {
	for _, c := range p.Status.ContainerStatuses {
		n += c.RestartCount
	}
	return n
}

func (r *installation) pods(match func(corev1.Pod) bool) []corev1.Pod {
	r.t.Helper()
	var list corev1.PodList
	must(r.t, r.call("GET", r.path+"/pods", nil, &list))
	return slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return !match(p) })
}

// await is harness.Eventually with pauses that spare the API server.
func (r *installation) await(within time.Duration, check func() error) {
	r.t.Helper()
	must(r.t, harness.Poll(within, 500*time.Millisecond, check))
}

func (r *installation) awaitNoPod(problem string, match func(corev1.Pod) bool) {
	r.t.Helper()
	r.await(2*time.Minute, func() error {
		if found := r.pods(match); len(found) > 0 {
			return fmt.Errorf("%s %s", found[0].Name, problem)
		}
		return nil
	})
}

func (r *installation) awaitReady(masters int) {
	r.t.Helper()
	r.await(2*time.Minute, func() error {
		if n := len(r.pods(func(p corev1.Pod) bool { return isMaster(p) && isReady(p) })); n != masters {
			return fmt.Errorf("got %d ready masters, want %d", n, masters)
		}
		return nil
	})
}

// awaitHealth waits until the masters are ready, and one of them may be stopped.
func (r *installation) awaitHealth(masters int) {
	r.t.Helper()
	r.awaitReady(masters)
	r.awaitOKToStop()
}

func (r *installation) awaitOKToStop() {
	r.t.Helper()
	proxy := r.connect(proxyService, "clients")
	runIn(r.t, ".", "env", "REDLOCK_REQUIREPASS="+string(r.passwords()["clients"]),
		build(r.t), "healthcheck", "--ok-to-stop", "--ok-to-stop-timeout=30s", "--address", proxy.RemoteAddr().String())
}

// evict repeats an eviction while the disruption budget refuses it, as kubectl drain does.
func (r *installation) evict(pod string, within time.Duration) {
	r.t.Helper()
	eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": pod}}
	r.await(within, func() error {
		var refused apiError
		err := r.call("POST", r.path+"/pods/"+pod+"/eviction", eviction, nil)
		if !errors.As(err, &refused) || refused.status != http.StatusTooManyRequests {
			must(r.t, err)
		}
		return err
	})
}

// destroy deletes masters together with their volumes.
func (r *installation) destroy(masters ...string) {
	r.t.Helper()
	for _, pod := range masters {
		r.discardVolume(pod)
	}
	r.kubectl(append([]string{"delete", "pods", "--timeout", "2m"}, masters...)...)
}

// connect logs in with a password of the chart's Secret. The connection closes with the scenario.
func (r *installation) connect(address, password string) *harness.Conn {
	r.t.Helper()
	raw, err := r.dial(r.t.Context(), "tcp", address)
	must(r.t, err)
	r.t.Cleanup(func() { _ = raw.Close() })
	conn := harness.NewConn(raw)
	r.want(conn, "+OK", "AUTH", string(r.passwords()[password]))
	return conn
}

// want checks that a reply is no error and has a prefix.
func (r *installation) want(conn *harness.Conn, prefix string, command ...string) {
	r.t.Helper()
	if got, err := conn.Do(command...); err != nil || !strings.HasPrefix(got, prefix) || strings.HasPrefix(got, "-") {
		r.t.Fatalf("%s: got %s, %v; want %s", command[0], got, err, prefix)
	}
}

// watchRestarts returns a check that no container has restarted since, except once with its node.
// It polls, because a rollout deletes the pods' counts.
func (r *installation) watchRestarts() (check func()) {
	before, latest := map[types.UID]int32{}, map[types.UID]corev1.Pod{}
	for _, p := range r.pods(func(corev1.Pod) bool { return true }) {
		before[p.UID] = restartCount(p)
	}
	ctx, cancel := context.WithCancel(r.t.Context())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for more := true; more; {
			more = pause(ctx, time.Second)
			var list corev1.PodList
			if err := r.call("GET", r.path+"/pods", nil, &list); err != nil {
				r.t.Errorf("cannot watch for restarts: %v", err)
			}
			for _, p := range list.Items {
				latest[p.UID] = p
			}
		}
	})
	return func() {
		cancel()
		watcher.Wait()
		for _, uid := range r.rebooted {
			before[uid]++
		}
		for uid, p := range latest {
			if restartCount(p) > before[uid] {
				r.t.Errorf("unexpected restart of %s:\n%s", p.Name, toYAML(r.t, p.Status.ContainerStatuses))
			}
		}
	}
}

// useLocks starts lock traffic through every port of the Service.
func (r *installation) useLocks(ttl time.Duration) *traffic {
	r.t.Helper()
	var service corev1.Service
	must(r.t, r.call("GET", r.path+"/services/redlock-proxy", nil, &service))
	hasSentinel := slices.ContainsFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == "sentinel" })
	return startTraffic(r.t, clientKinds(r.dial, string(r.passwords()["clients"]), hasSentinel), ttl, r.control)
}
