package hosts

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"redlock-proxy/integration/internal/harness"
)

// master is a Redis server with the shipped settings, on a disk that can lose power.
type master struct {
	*harness.Redis
	program string
	aofDir  string
}

func startMaster(t *testing.T, program string, disk *harness.VolatileDisk, extra ...string) *master {
	t.Helper()
	dir := t.TempDir()
	config := filepath.Join(dir, "redis.conf")
	must(t, os.WriteFile(config, []byte(shippedConfig(t)), 0o600))
	r, err := harness.StartRedisProgram(program, disk.Env(), dir, append([]string{"--include", config}, extra...)...)
	must(t, err)
	t.Cleanup(func() {
		r.Kill()
		if t.Failed() {
			t.Logf("master %s:\n%s", r.Addr(), r.Log())
		}
	})
	return &master{Redis: r, program: program, aofDir: filepath.Join(dir, "appendonlydir")}
}

// shippedConfig returns the redis.conf of the Kubernetes manifests.
func shippedConfig(t *testing.T) string {
	t.Helper()
	const path = "../deploy/kubernetes/masters.yaml"
	manifests, err := os.ReadFile(path)
	must(t, err)
	for document := range strings.SplitSeq(string(manifests), "\n---\n") {
		var object struct{ Data map[string]string }
		must(t, yaml.Unmarshal([]byte(document), &object))
		if config, ok := object.Data["redis.conf"]; ok {
			return config
		}
	}
	t.Fatalf("%s has no redis.conf", path)
	return ""
}

// boot starts the server again and rewrites its AOF, as the shipped startup probe does.
func (m *master) boot(t *testing.T) {
	t.Helper()
	must(t, m.Start())
	m.rewriteAOF(t)
}

// rewriteAOF runs BGREWRITEAOF and waits for its success.
func (m *master) rewriteAOF(t *testing.T) {
	t.Helper()
	if reply := do(t, m.Addr(), "BGREWRITEAOF"); isError(reply) {
		t.Fatalf("BGREWRITEAOF: %s", reply)
	}
	await(t, "the rewrite of the AOF", func() error {
		info := do(t, m.Addr(), "INFO", "persistence")
		for _, field := range []string{"aof_rewrite_scheduled:0", "aof_rewrite_in_progress:0", "aof_last_bgrewrite_status:ok"} {
			if !strings.Contains(info, field) {
				return errors.New(info)
			}
		}
		return nil
	})
}

// repairAOF runs the redis-check-aof of the server's release, and confirms its question.
func (m *master) repairAOF(t *testing.T) {
	t.Helper()
	server, err := exec.LookPath(m.program)
	must(t, err)
	check := filepath.Join(filepath.Dir(server), "redis-check-aof")
	cmd := exec.CommandContext(t.Context(), check, "--fix", filepath.Join(m.aofDir, "appendonly.aof.manifest"))
	cmd.Stdin = strings.NewReader("y\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// aofFiles returns the paths of the manifest, the base file and the incremental files.
func (m *master) aofFiles(t *testing.T) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(m.aofDir, "*"))
	must(t, err)
	if len(paths) == 0 {
		t.Fatalf("%s is empty", m.aofDir)
	}
	return paths
}

// readAOF concatenates one part of each AOF file: harness.Synced or harness.Unsynced.
func (m *master) readAOF(t *testing.T, part func(path string) ([]byte, error)) []byte {
	t.Helper()
	var all []byte
	for _, path := range m.aofFiles(t) {
		content, err := part(path)
		must(t, err)
		all = append(all, content...)
	}
	return all
}
