package deploy

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"redlock-proxy/integration/internal/harness"
)

const (
	redissonTarget = "../clients/java/plain/target/"
	// holdersPerGroup is large, because chance decides which of a pool's connections lead to the failed node.
	holdersPerGroup = 20
)

// holderGroup is a process with Redisson clients that have the same settings. Each holds one lock.
type holderGroup struct {
	mode, port string
	lease      time.Duration // 0 for Redisson's default
	process    *harness.Process
	leastTTL   map[string]time.Duration // by lock; 0 once it has expired
}

func installRedisson(t *testing.T) {
	t.Helper()
	requireTools(t, "java", "mvn")
	runIn(t, ".", "env", "INSTALL_ONLY=1", "../clients/java/run.sh")
}

// documentedLease returns the seconds that a pattern finds in a page of the manual.
func documentedLease(t *testing.T, page, pattern string) time.Duration {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(readFile(t, "../../docs/"+page))
	if match == nil {
		t.Fatalf("%s has no match for %s", page, pattern)
	}
	lease, err := time.ParseDuration(match[1] + "s")
	must(t, err)
	return lease
}

// losesNodeUnderRedisson requires that locks with the manual's leases outlast the failure of the
// leader's node. It only logs what happens to the default lease, because that varies.
func (r *installation) losesNodeUnderRedisson() {
	r.apply("helm", "new")
	single := documentedLease(r.t, "guarantees.md", `\| \[Kubernetes Service\][^|]+\|[^|]+\| (\d+) s`)
	sentinel := documentedLease(r.t, "clients.md", `setLockWatchdogTimeout\((\d+)_000\)`)
	groups := []*holderGroup{
		{mode: "single", port: "6379"}, {mode: "single", port: "6379", lease: single},
		{mode: "sentinel", port: "26379"}, {mode: "sentinel", port: "26379", lease: sentinel},
	}
	r.startHolders(groups)
	locks := r.useLocks(sentinel)
	defer locks.finish()

	node := r.leader().Spec.NodeName
	survivors := r.pods(func(p corev1.Pod) bool { return isProxy(p) && p.Spec.NodeName != node })
	if len(survivors) != 1 {
		r.t.Fatalf("got %d proxies on other nodes than %s, want 1", len(survivors), node)
	}
	observer := r.connect(net.JoinHostPort(survivors[0].Status.PodIP, "6379"), "clients")
	locks.outage(func() {
		start := r.killNodes(node)
		// After a whole lease, only a lock that was renewed during the failure still exists.
		for end := time.Now().Add(max(single, sentinel) + 5*time.Second); time.Now().Before(end); time.Sleep(time.Second) {
			for _, g := range groups {
				g.observe(r.t, observer)
			}
		}
		for _, g := range groups {
			g.process.Kill()
			g.report(r.t)
		}
		start()
	})
}

// startHolders connects through the Service, and returns when every client holds its lock.
func (r *installation) startHolders(groups []*holderGroup) {
	r.t.Helper()
	var service corev1.Service
	must(r.t, r.call("GET", r.path+"/services/redlock-proxy", nil, &service))
	for _, g := range groups {
		g.start(r.t, service.Spec.ClusterIP, string(r.passwords()["clients"]))
	}
	for _, g := range groups {
		r.await(3*time.Minute, func() error {
			if !slices.Contains(strings.Split(g.process.Log(), "\n"), "holding") {
				return fmt.Errorf("%s does not hold its locks:\n%s", g, g.process.Log())
			}
			return nil
		})
	}
}

func (g *holderGroup) String() string {
	if g.lease == 0 {
		return fmt.Sprintf("Redisson (%s, default lease)", g.mode)
	}
	return fmt.Sprintf("Redisson (%s, lease of %v)", g.mode, g.lease)
}

func (g *holderGroup) start(t *testing.T, host, password string) {
	t.Helper()
	args := []string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", redissonTarget + "classes:" + redissonTarget + "lib/*",
		"locks.redisson.Holders", net.JoinHostPort(host, g.port), g.mode, fmt.Sprint(g.lease.Milliseconds())}
	g.leastTTL = map[string]time.Duration{}
	for i := range holdersPerGroup {
		name := fmt.Sprintf("redisson:%s:%v:%d:%d", g.mode, g.lease, time.Now().Unix(), i)
		args, g.leastTTL[name] = append(args, name), forever
	}
	var err error
	g.process, err = harness.Start("java", args, "PASSWORD="+password)
	must(t, err)
	t.Cleanup(g.process.Kill)
}

// observe reads the TTL of each lock. An error reply is left out: a lock that has expired stays absent.
func (g *holderGroup) observe(t *testing.T, proxy *harness.Conn) {
	t.Helper()
	for name, least := range g.leastTTL {
		reply, err := proxy.Do("PTTL", name)
		must(t, err)
		if millis, err := strconv.Atoi(strings.TrimPrefix(reply, ":")); err == nil {
			g.leastTTL[name] = min(least, max(time.Duration(millis)*time.Millisecond, 0))
		}
	}
}

func (g *holderGroup) report(t *testing.T) {
	t.Helper()
	expired, margin := 0, forever
	for name, least := range g.leastTTL {
		switch least {
		case forever:
			t.Errorf("the TTL of %s could never be read", name)
		case 0:
			expired++
		default:
			margin = min(margin, least)
		}
	}
	t.Logf("%s: %d of %d locks expired; the others had at least %v left", g, expired, len(g.leastTTL), margin.Round(time.Second))
	if expired > 0 && g.lease != 0 {
		t.Errorf("%s: got %d expired locks, want none", g, expired)
	}
}
