package deploy

import (
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"redlock-proxy/integration/internal/harness"
)

// TestHelmTestJudgesProxies runs the commands of "helm test" without a cluster.
func TestHelmTestJudgesProxies(t *testing.T) {
	out, err := helmTemplate(t, "helm", "helmTest: {username: tester, ttlSeconds: 600}")
	must(t, err)
	pod := of[*corev1.Pod](t, decode(t, out), "redlock-test").Spec
	users := writeFile(t, t.TempDir(), "users.acl", "user tester on >secret ~redlock-helm-test +redlock|lock +eval +set +get +del\n")
	start := func(masters []string, flags ...string) string {
		p, err := harness.StartProxy(build(t), masters, append(flags, "--aclfile", users)...)
		must(t, err)
		t.Cleanup(p.Kill)
		must(t, p.WaitReady(time.Minute))
		return p.Addr
	}
	servers := startServers(t, 3)
	first, second, stranger := start(servers[:1]), start(servers[:1]), start(servers[1:2])
	forwarding := start(servers[1:2], "--data", servers[2], "--lock-keys", "lock:*")
	for _, c := range []struct {
		name    string
		proxies [3]string // by step
		want    string
	}{
		{"shared masters", [3]string{first, second, first}, "passed"},
		{"a second run", [3]string{second, first, second}, "passed"},
		{"a key of the data backend", [3]string{forwarding, forwarding, forwarding}, "acquire: "},
		{"different masters", [3]string{first, stranger, first}, "deny: redlock-proxy: ERR a second client acquired the lock"},
		{"an acquire that was denied", [3]string{first, first, first}, "release: redlock-proxy: ERR the test does not hold the lock"},
	} {
		if got := runTestPod(t, pod, c.name, c.proxies); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// runTestPod returns "passed", or the name and the output of the container that failed.
func runTestPod(t *testing.T, pod corev1.PodSpec, token string, proxies [3]string) string {
	t.Helper()
	for i, container := range append(pod.InitContainers, pod.Containers...) {
		host, port, err := net.SplitHostPort(proxies[i])
		must(t, err)
		local := strings.NewReplacer("redlock-proxy", host, "6379", port, "$(TOKEN)", token)
		cmd := exec.Command(build(t))
		for _, arg := range container.Command[1:] {
			cmd.Args = append(cmd.Args, local.Replace(arg))
		}
		cmd.Env = []string{"REDISCLI_AUTH=secret"}
		if out, err := cmd.CombinedOutput(); err != nil {
			return container.Name + ": " + string(out)
		}
	}
	return "passed"
}
