package deploy

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// controlPlane is etcd, the Kubernetes API server and the controllers for StatefulSets,
// Deployments and disruption budgets. It has no scheduler and no nodes.
type controlPlane struct {
	dir, url, token, kubeconfig string
	client                      *http.Client
}

func startControlPlane(t *testing.T) *controlPlane {
	t.Helper()
	requireTools(t, "etcd", "kube-apiserver", "kube-controller-manager", "helm", "redis-server", "redis-cli")
	store, peer, port := "http://127.0.0.1:"+freePort(t), "http://127.0.0.1:"+freePort(t), freePort(t)
	c := &controlPlane{dir: t.TempDir(), url: "https://127.0.0.1:" + port, token: rand.Text(), client: newAPIClient()}
	c.kubeconfig = writeFile(t, c.dir, "kubeconfig", fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"users": [{"name": "test", "user": {"token": %q}}],
		"clusters": [{"name": "test", "cluster": {"server": %q, "insecure-skip-tls-verify": true}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, c.token, c.url))
	key := writeSigningKey(t, c.dir)

	startDaemon(t, "etcd", "--data-dir", c.dir+"/etcd", "--unsafe-no-fsync", "--listen-client-urls", store, "--advertise-client-urls", store,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	server := startDaemon(t, "kube-apiserver", "--etcd-servers", store, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port", port,
		"--endpoint-reconciler-type=none", "--cert-dir", c.dir, "--token-auth-file", writeFile(t, c.dir, "tokens", c.token+",admin,1,system:masters\n"),
		"--service-account-key-file", key, "--service-account-signing-key-file", key, "--service-account-issuer=test",
		"--service-cluster-ip-range=10.0.0.0/24", "--disable-admission-plugins=ServiceAccount")
	if err := harness.Eventually(3*time.Minute, func() error { return c.call("GET", "/readyz", nil, nil) }); err != nil {
		t.Fatalf("%v\n%s", err, server.Log())
	}
	startDaemon(t, "kube-controller-manager", "--kubeconfig", c.kubeconfig, "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,deployment,replicaset,disruption")
	return c
}

// newAPIClient accepts any certificate, because the API server signs its own.
func newAPIClient() *http.Client {
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}}
}

func writeSigningKey(t *testing.T, dir string) string {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	return writeFile(t, dir, "signing.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
}

func startDaemon(t *testing.T, program string, args ...string) *harness.Process {
	t.Helper()
	p, err := harness.Start(program, args)
	must(t, err)
	t.Cleanup(p.Kill)
	return p
}

// apiError is a reply of the API server that is not a success.
type apiError struct {
	status int
	text   string
}

func (e apiError) Error() string { return fmt.Sprintf("%d %s", e.status, e.text) }

// call sends a request to the API server. body and reply may be nil.
func (c *controlPlane) call(method, path string, body, reply any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequest(method, c.url+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := c.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	switch text, err = io.ReadAll(response.Body); {
	case err == nil && response.StatusCode >= 300:
		return apiError{response.StatusCode, string(text)}
	case err != nil || reply == nil:
		return err
	}
	return json.Unmarshal(text, reply)
}

// helm runs a Helm command that takes values, and returns its output.
func (c *controlPlane) helm(t *testing.T, values string, args ...string) []byte {
	t.Helper()
	out, err := runHelm(t, values, append(args, "--kubeconfig", c.kubeconfig)...)
	must(t, err)
	return out
}

// createNamespace enforces Pod Security "restricted" in a new namespace, and returns its path.
func (c *controlPlane) createNamespace(t *testing.T, name string) string {
	t.Helper()
	labels := object{"pod-security.kubernetes.io/enforce": "restricted"}
	must(t, c.call("POST", "/api/v1/namespaces", object{"metadata": object{"name": name, "labels": labels}}, nil))
	return "/api/v1/namespaces/" + name
}
