package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"redlock-proxy/integration/internal/harness"
)

// TestCronJobOfTheManual runs the example against a proxy that has the chart's password.
func TestCronJobOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/run.md")
	must(t, err)
	_, example, _ := strings.Cut(string(page), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	var job corev1.Container
	must(t, yaml.UnmarshalStrict([]byte(example), &job))

	all := render(t, "helm", "")
	key := path.Base(environment(proxyPod(t, all).Containers[0])["REDLOCK_REQUIREPASS_FILE"])
	proxy, err := harness.StartProxy(build(t), nil, "--requirepass", string(of[*corev1.Secret](t, all, "redlock").Data[key]))
	must(t, err)
	t.Cleanup(proxy.Kill)
	must(t, proxy.WaitReady(time.Minute))

	service := of[*corev1.Service](t, all, "redlock-proxy")
	url := fmt.Sprintf("redis://%s:%d", service.Name, service.Spec.Ports[0].Port)
	if got := environment(job)["REDLOCK_URL"]; got != url {
		t.Fatalf("the example connects to %s, want %s", got, url)
	}
	cmd := exec.Command(build(t), append(job.Command[1:len(job.Command)-1], "echo", "report")...)
	cmd.Env = []string{"REDLOCK_PROXY_PORT=tcp://" + proxy.Addr} // a service link
	for _, v := range job.Env {
		if from := v.ValueFrom; from != nil {
			v.Value = string(of[*corev1.Secret](t, all, from.SecretKeyRef.Name).Data[from.SecretKeyRef.Key])
		}
		cmd.Env = append(cmd.Env, v.Name+"="+strings.ReplaceAll(v.Value, url, "redis://"+proxy.Addr))
	}
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "report\n" {
		t.Errorf("got %q, %v", out, err)
	}
}
