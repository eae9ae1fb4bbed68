package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// redisPy returns a Python that has redis-py, and installs it if necessary.
func redisPy(t *testing.T) string {
	t.Helper()
	install := exec.Command("../clients/python/run.sh")
	install.Env = append(os.Environ(), "INSTALL_ONLY=1", "VENVS=redis5")
	if out, err := install.CombinedOutput(); err != nil {
		missing(t, "redis-py: "+string(out))
	}
	python, err := filepath.Abs("../clients/python/.venv-redis5/bin/python") // Python warns of ".." in its path
	if err != nil {
		t.Fatal(err)
	}
	return python
}

func TestRedisPyLock(t *testing.T) {
	python := redisPy(t)
	forEachTarget(t, func(t *testing.T, addr string) {
		for _, protocol := range []string{"2", "3"} {
			out, err := exec.Command(python, "../clients/python/lock_cycle.py", "redis://"+addr+"?protocol="+protocol).CombinedOutput()
			if err != nil {
				t.Errorf("RESP%s: %v\n%s", protocol, err, out)
			}
		}
	})
}
