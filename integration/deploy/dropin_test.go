package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"redlock-proxy/integration/internal/harness"
)

func testImageWithoutEngine(t *testing.T, archive string) {
	r := unpackImage(t, archive)
	t.Run("documented compose service", r.testComposeService)
	t.Run("custom port", r.testCustomPort)
	t.Run("TLS only", r.testTLSOnly)
	t.Run("chart with TLS and ACL", r.testChartPod)
	t.Run("refusals", func(t *testing.T) {
		r.expect(t, nil, "/redlock-proxy redis-server --appendonly yes", 2, "REDLOCK_MASTERS")
		r.expect(t, []string{"REDIS_PASSWORD=x"}, "redis-server", 2, "REDLOCK_REQUIREPASS")
		r.expect(t, nil, "redis-cli ping", 1, "refused")
		r.expect(t, nil, "redis-cli", 1, "single command")
	})
}

func (r *rootfs) testComposeService(t *testing.T) {
	_, text, _ := strings.Cut(readFile(t, "../../docs/platforms.md"), "# compose.yaml\n")
	text, _, _ = strings.Cut(text, "```")
	var file composeFile
	must(t, yaml.Unmarshal([]byte(text), &file))
	service := file.Services["redis"]
	if len(service.Healthcheck.Test) == 0 {
		t.Fatalf("the docs have no service with a health check:\n%s", text)
	}
	env := []string{"REDLOCK_MASTERS=" + r.startMasters(t)}
	awaitLog(t, r.start(t, env, slices.Concat(r.Config.Entrypoint, service.Command)), "Locks work")
	r.expect(t, env, strings.Join(service.Healthcheck.Test[1:], " "), 0, "PONG")
	r.expect(t, []string{"REDISCLI_AUTH=secret"}, "redis-cli -h 127.0.0.2 -p 6379 set my-lock token NX PX 30000", 0, "OK")
	r.expect(t, nil, "redis-cli --user default --pass secret --raw incr ping", 0, "1")
	r.expect(t, nil, "redis-cli ping", 0, "NOAUTH")
	r.expect(t, nil, "redis-cli -e -a wrong ping", 1, "WRONGPASS")
}

func (r *rootfs) testCustomPort(t *testing.T) {
	builtIn := strings.Join(r.Config.Healthcheck.Test[1:], " ")
	for _, line := range []string{"/redlock-proxy --port 7000", "redis-server --port 7000 --requirepass x"} {
		t.Run(line, func(t *testing.T) {
			r.start(t, nil, strings.Fields(line))
			r.expect(t, nil, builtIn, 0, "")
		})
		r.expect(t, nil, builtIn, 1, "127.0.0.1:7000")
	}
}

// tlsSecret returns the files of a kubernetes.io/tls Secret.
func tlsSecret(t *testing.T) map[string]string {
	t.Helper()
	ca, err := harness.NewAuthority(t.TempDir(), "ca")
	must(t, err)
	pair, err := ca.Issue("proxy", time.Now().Add(time.Hour))
	must(t, err)
	return map[string]string{"ca.crt": readFile(t, ca.File), "tls.crt": readFile(t, pair.Cert), "tls.key": readFile(t, pair.Key)}
}

func (r *rootfs) mount(t *testing.T, path string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		writeFile(t, r.dir+path, name, text)
	}
}

func (r *rootfs) testTLSOnly(t *testing.T) {
	r.mount(t, "/", tlsSecret(t))
	r.start(t, nil, strings.Fields("redis-server --port 0 --tls-port 6379 --tls-cert-file tls.crt --tls-key-file tls.key --tls-auth-clients no"))
	r.expect(t, nil, "redis-cli -h 127.0.0.2 --tls --insecure ping", 0, "PONG")
	r.expect(t, nil, "redis-cli --tls ping", 1, "certificate")
}

// testChartPod runs the image with the environment and volumes that the chart renders.
func (r *rootfs) testChartPod(t *testing.T) {
	secrets := map[string]map[string]string{
		"certs": tlsSecret(t), "users": {"users.acl": "user default off\nuser app on >pw ~* +@all\n"}, "vault": {"masters": "hush"},
	}
	pod := proxyPod(t, render(t, "helm", `{existingSecret: vault, acl: {existingSecret: users},
  tls: {existingSecret: certs, authClients: true, only: true}, extraEnv: [{name: REDLOCK_LOG_LEVEL, value: info}],
  masters: {tls: {existingSecret: certs, clientCertificate: true}, external: [`+r.startMasters(t, "--requirepass", "hush")+`]}}`))
	for _, mount := range pod.Containers[0].VolumeMounts {
		volume := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })]
		r.mount(t, mount.MountPath, secrets[volume.Secret.SecretName])
	}
	var env []string
	for _, variable := range pod.Containers[0].Env {
		env = append(env, variable.Name+"="+variable.Value)
	}
	awaitLog(t, r.start(t, env, r.Config.Entrypoint), "Locks work")
	const client = "redis-cli -p 6380 --tls --cacert /run/secrets/tls/ca.crt --user app -a pw "
	r.expect(t, nil, client+"--cert /run/secrets/tls/tls.crt --key /run/secrets/tls/tls.key set my-lock token NX PX 30000", 0, "OK")
	r.expect(t, nil, client+"ping", 1, "")
	r.expect(t, nil, "redis-cli ping", 1, "refused")
}
