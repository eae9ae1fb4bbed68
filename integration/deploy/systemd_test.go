package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// maxExposure is how open the unit may be, of 10.
const maxExposure = 1.5

// TestSystemdUnit: systemd takes the unit, finds it hardened, and the program
// knows its settings.
func TestSystemdUnit(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip("NOT RUN, this machine lacks systemd-analyze")
	}
	text, err := os.ReadFile("redlock-proxy.service")
	if err != nil {
		t.Fatal(err)
	}
	// The program is not installed here.
	unit := filepath.Join(t.TempDir(), "redlock-proxy.service")
	installed := strings.Replace(string(text), "ExecStart=redlock-proxy", "ExecStart="+build(t), 1)
	if err := os.WriteFile(unit, []byte(installed), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("systemd-analyze", "verify", unit).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	out, err := exec.Command("systemd-analyze", "security", "--offline=yes", unit).CombinedOutput()
	level := regexp.MustCompile(`Overall exposure level for \S+: ([\d.]+)`).FindSubmatch(out)
	if err != nil || level == nil {
		t.Fatalf("systemd-analyze security: %v\n%s", err, out)
	}
	if n, err := strconv.ParseFloat(string(level[1]), 64); err != nil || n > maxExposure {
		t.Errorf("the unit's exposure is %s, want at most %v\n%s", level[1], maxExposure, out)
	}
	env := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^Environment=(\w+)=(.*)$`).FindAllStringSubmatch(string(text), -1) {
		env[m[1]] = m[2]
	}
	stop := regexp.MustCompile(`(?m)^TimeoutStopSec=(.*)$`).FindStringSubmatch(string(text))
	grace, err := time.ParseDuration(stop[1])
	if err != nil {
		t.Fatal(err)
	}
	checkDrainFits(t, env["REDLOCK_DRAIN_TIME"], grace)
	checkSettings(t, env)
}

func TestUnitReloadCommandReloadsACL(t *testing.T) {
	command := regexp.MustCompile(`(?m)^ExecReload=/bin/sh -c '(.*)'$`).FindStringSubmatch(readFile(t, "redlock-proxy.service"))
	if command == nil {
		t.Fatal("the unit has no ExecReload")
	}
	dir := t.TempDir()
	p, err := harness.StartProxy(build(t), nil, "--aclfile", writeFile(t, dir, "acl", "user default on >old +@all\n"))
	must(t, err)
	t.Cleanup(p.Kill)
	writeFile(t, dir, "acl", "user default on >new +@all\n")
	runIn(t, dir, "env", "MAINPID="+strconv.Itoa(p.PID()), "/bin/sh", "-c", strings.ReplaceAll(command[1], "$$", "$"))
	awaitReply(t, p.Addr, "+OK", "AUTH", "new")
}

// Go sizes the listen queue from /proc/sys/net/core/somaxconn, and falls back to 128.
func TestUnitLeavesSomaxconnReadable(t *testing.T) {
	if strings.Contains(readFile(t, "redlock-proxy.service"), "\nProcSubset=pid") {
		t.Error("ProcSubset=pid hides /proc/sys")
	}
}

// node_exporter uses port 9100, but existing installations are scraped and probed there.
func TestOnlyNewInstallationsGetAnotherMetricsPort(t *testing.T) {
	dir := t.TempDir()
	script := strings.NewReplacer("/etc/redlock-proxy", dir, "/run/systemd/system", filepath.Join(dir, "absent")).Replace(readFile(t, "release/postinst"))
	install := func(want string) {
		t.Helper()
		runIn(t, dir, "sh", "-c", script)
		settings := readFile(t, "redlock-proxy.service") + readFile(t, filepath.Join(dir, "env")) // the file overrides the unit
		all := regexp.MustCompile(`(?m)^(?:Environment=)?REDLOCK_METRICS_ADDR=(.*)$`).FindAllStringSubmatch(settings, -1)
		if len(all) == 0 || all[len(all)-1][1] != want {
			t.Errorf("got the settings %q, want %s last", all, want)
		}
	}
	install("127.0.0.1:9479")
	must(t, os.WriteFile(filepath.Join(dir, "env"), []byte("REDLOCK_MASTERS=a,b,c\n"), 0o600))
	install("127.0.0.1:9100")
}
