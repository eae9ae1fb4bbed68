package deploy

import (
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// checkArchiveReadme follows the first steps of the README in an unpacked archive, which has no source code.
func checkArchiveReadme(t *testing.T, dir string) {
	readme := readFile(t, dir+"/README.md")
	if found := regexp.MustCompile(`\bgo (install|build|run|test)\b|@[A-Z]+@`).FindString(readme); found != "" {
		t.Fatalf("the README contains %q", found)
	}
	_, steps, _ := strings.Cut(readme, "\n## Install")
	addr := "127.0.0.1:" + freePort(t)
	script := strings.TrimSpace(regexp.MustCompile(`(?m)(^    .*\n)+`).FindString(steps))
	t.Chdir(dir)
	// Bash replaces itself with the last command, so Kill reaches the proxy.
	shell, err := harness.Start("bash", []string{"-ec", strings.ReplaceAll(script, "\n", ";")}, "REDLOCK_LISTEN="+addr)
	must(t, err)
	t.Cleanup(shell.Kill)
	awaitReply(t, addr, "+OK", "SET", "my-lock", "token", "NX", "PX", "30000")
	awaitLog(t, shell, "redlock-proxy 1.2.3")
	checkContains(t, steps, "redlock-proxy_1.2.3_"+platform+".image.tar.gz", "redis-cli -p 6380 set my-lock", "\n## Documentation\n")
}

// checkArchiveCompose checks that the Compose file uses the release's image, because it cannot build one.
func checkArchiveCompose(t *testing.T, dir string) {
	requireTools(t, "docker-compose")
	config := runIn(t, dir, "docker-compose", "-f", "integration/deploy/compose.yaml", "config")
	if strings.Contains(config, "build:") || strings.Count(config, "image: redlock-proxy:1.2.3\n") != 2 {
		t.Errorf("want two proxies with the release's image, and no build; got\n%s", config)
	}
}
