package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// releaseWithoutSignal is the last release whose proxies do not mark the masters.
const releaseWithoutSignal = harness.Format4Release

// TestControllers runs each scenario in a namespace of its own, all at once.
func TestControllers(t *testing.T) {
	tier.Set(t, tier.Controllers)
	old, err := harness.BuildRelease("../..", releaseWithoutSignal)
	must(t, err)
	source, err := harness.ReleaseSource("../..", releaseWithoutSignal)
	must(t, err)
	released, images := filepath.Join(source, "integration/deploy/helm"), map[string]string{"old": old, "new": build(t)}
	c := startControlPlane(t)
	var scenarios sync.WaitGroup
	for name, run := range map[string]func(*installation){
		"drains-dns-5s":  func(r *installation) { r.drainsInARow(5 * time.Second) },
		"drains-dns-30s": func(r *installation) { r.drainsInARow(30 * time.Second) },
		"upgrade":        func(r *installation) { r.upgrades(released, "new") },
		"chart-first":    func(r *installation) { r.upgrades(released, "old", "new") },
		"lost-majority":  (*installation).losesMajority,
		"rejects-writes": (*installation).replacesMasterThatRejectsWrites,
		"no-member":      (*installation).drainsBesideNonMember,
		"no-proxy":       (*installation).waitsForProxy,
	} {
		scenarios.Go(func() {
			t.Run(name, func(t *testing.T) { run(&installation{startKubelet(t, c, name, images), name}) })
		})
	}
	scenarios.Wait()
}

// installation is one Helm release.
type installation struct {
	*kubelet
	namespace string
}

func (r *installation) drainsInARow(stale time.Duration) {
	r.deploy("helm", "new")
	r.setStale(stale)
	defer r.useLocks()()
	for _, pod := range []string{"redlock-redis-2", "redlock-redis-1", "redlock-redis-0"} {
		r.evict(pod, 2*time.Minute)
	}
	r.awaitReady(3)
}

// upgrades installs the released chart, and upgrades it to this one with each image in turn.
func (r *installation) upgrades(released string, tags ...string) {
	r.deploy(released, "old")
	r.setStale(15 * time.Second) // longer than minReadySeconds
	defer r.useLocks()()
	for _, tag := range tags {
		r.deploy("helm", tag)
	}
	r.evict("redlock-redis-0", time.Minute)
	r.awaitReady(3)
	r.awaitOKToStop()
}

func (r *installation) losesMajority() {
	r.deploy("helm", "new")
	began := time.Now()
	const ttl = 70 * time.Second // longer than the probe waits for a proxy
	r.want("+OK", "SET", "lost", "token", "NX", "PX", fmt.Sprint(ttl.Milliseconds()))
	r.setStale(3 * time.Second) // both are gone before either is reached again
	r.destroy(r.pod("redlock-redis-1"))
	r.destroy(r.pod("redlock-redis-2"))
	r.evict("redlock-redis-0", 3*time.Minute)
	if took := time.Since(began); took < ttl {
		r.t.Errorf("the last master was evicted after %v, during the delayed restart", took)
	}
	r.awaitReady(3)
	r.awaitOKToStop()
}

func (r *installation) replacesMasterThatRejectsWrites() {
	r.deploy("helm", "new")
	defer r.useLocks()()
	secret, err := r.secret("redlock")
	must(r.t, err)
	master, err := harness.Dial(r.address("redlock-redis-0"))
	must(r.t, err)
	defer func() { _ = master.Close() }()
	for _, command := range [][]string{{"AUTH", string(secret["masters"])}, {"CONFIG", "SET", "min-replicas-to-write", "1"}} {
		if reply, err := master.Do(command...); reply != "+OK" {
			r.t.Fatalf("%s: got %s, %v", command[0], reply, err)
		}
	}
	r.awaitReady(2)
	r.evict("redlock-redis-0", 15*time.Second)
	r.awaitReady(3)
	r.awaitOKToStop()
}

func (r *installation) drainsBesideNonMember() {
	r.deploy("helm", "new")
	defer r.useLocks()()
	r.deploy("helm", "new", "--set", "masters.count=4")
	r.evict("redlock-redis-3", 15*time.Second)
	r.evict("redlock-redis-0", 30*time.Second)
	r.awaitReady(4)
	r.want("", "REDLOCK", "MASTERS", "ADD", r.address("redlock-redis-3"))
	r.awaitOKToStop()
	r.awaitReady(4)
}

func (r *installation) waitsForProxy() {
	r.deploy("helm", "new", "--set", "replicas=0")
	if early := r.find(func(p *localPod) bool { return p.firstReady < time.Minute }); len(early) > 0 {
		r.t.Errorf("%s, which no proxy has reached, was ready within a minute", early[0].Name)
	}
	r.deploy("helm", "new")
	r.awaitOKToStop()
}

// deploy is helm install --wait, or helm upgrade --wait.
func (r *installation) deploy(chart, tag string, flags ...string) {
	r.t.Helper()
	began := time.Now()
	r.helm(r.t, "", append([]string{"upgrade", "--install", "redlock", chart, "--namespace", r.namespace, "--wait", "--timeout", "10m",
		"--set", "image.tag=" + tag}, flags...)...)
	r.t.Logf("Helm took %v for %s with the %s proxy", time.Since(began).Round(time.Second), chart, tag)
}

func (r *installation) setStale(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stale = d
}

func (r *installation) address(pod string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.name(pod).Addr()
}

// evict repeats an eviction while the disruption budget refuses it, as kubectl drain does.
// It returns when the kubelet has seen the deletion.
func (r *installation) evict(pod string, within time.Duration) {
	r.t.Helper()
	victim := r.pod(pod)
	eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": pod}}
	for deadline := time.Now().Add(within); ; time.Sleep(time.Second) {
		var refused apiError
		err := r.call("POST", r.path+"/pods/"+pod+"/eviction", eviction, nil)
		if !errors.As(err, &refused) || refused.status != http.StatusTooManyRequests || time.Now().After(deadline) {
			must(r.t, err)
			break
		}
	}
	r.awaitDeletion(victim)
}

// destroy deletes a master and its volume.
func (r *installation) destroy(master *localPod) {
	r.t.Helper()
	r.mu.Lock()
	master.losesVolume = true
	r.mu.Unlock()
	must(r.t, r.call("DELETE", r.path+"/pods/"+master.Name, object{}, nil))
	r.awaitDeletion(master)
}

func (r *installation) pod(name string) *localPod {
	r.t.Helper()
	found := r.find(func(p *localPod) bool { return p.Name == name })
	if len(found) != 1 {
		r.t.Fatalf("got %d pods named %s, want 1", len(found), name)
	}
	return found[0]
}

func (r *installation) awaitDeletion(p *localPod) {
	r.t.Helper()
	must(r.t, harness.Eventually(time.Minute, func() error {
		if _, deleted := r.state(p); !deleted {
			return fmt.Errorf("%s is not deleted", p.Name)
		}
		return nil
	}))
}

func (r *installation) awaitReady(masters int) {
	r.t.Helper()
	must(r.t, harness.Eventually(2*time.Minute, func() error {
		if n := len(r.find(func(p *localPod) bool { return p.isMaster() && p.ready })); n != masters {
			return fmt.Errorf("got %d ready masters, want %d", n, masters)
		}
		return nil
	}))
}

func (r *installation) awaitOKToStop() {
	r.t.Helper()
	proxy := r.find(func(p *localPod) bool { return !p.isMaster() && p.ready })[0]
	check, err := harness.Start(r.images["new"], []string{"healthcheck", "--ok-to-stop", "--ok-to-stop-timeout=30s", "--address", "127.0.0.1:" + proxy.port}, proxy.env...)
	must(r.t, err)
	if code, err := check.Wait(time.Minute); code != 0 || err != nil {
		r.t.Errorf("healthcheck --ok-to-stop: exit code %d, %v\n%s", code, err, check.Log())
	}
}

// do sends a command to a ready proxy, as the Service would.
func (r *installation) do(command ...string) (string, error) {
	proxies := r.find(func(p *localPod) bool { return !p.isMaster() && p.ready })
	if len(proxies) == 0 {
		return "", errors.New("no proxy is ready")
	}
	secret, err := r.secret("redlock")
	if err != nil {
		return "", err
	}
	conn, err := harness.Dial("127.0.0.1:" + proxies[0].port)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	if _, err := conn.Do("AUTH", string(secret["clients"])); err != nil {
		return "", err
	}
	return conn.Do(command...)
}

// want checks that a reply is no error and has a prefix.
func (r *installation) want(prefix string, command ...string) bool {
	got, err := r.do(command...)
	ok := err == nil && strings.HasPrefix(got, prefix) && !strings.HasPrefix(got, "-")
	if !ok {
		r.t.Errorf("%s %q: got %s, %v; want %s", time.Now().Format(time.TimeOnly), command, got, err, prefix)
	}
	return ok
}

// useLocks holds one lock, and takes and releases others, until stop is called or a command fails.
func (r *installation) useLocks() (stop func()) {
	r.want("+OK", "SET", "held", "token", "NX", "PX", "3600000")
	ctx, cancel := context.WithCancel(r.t.Context())
	var user sync.WaitGroup
	user.Go(func() {
		for i, ok := 0, true; ok && pause(ctx, 200*time.Millisecond); i++ {
			key := fmt.Sprint("lock:", i)
			ok = r.want("+OK", "SET", key, "token", "NX", "PX", "3600000") && r.want(":1", "DEL", key) && r.want(`"token"`, "GET", "held")
		}
	})
	return func() { cancel(); user.Wait() }
}
