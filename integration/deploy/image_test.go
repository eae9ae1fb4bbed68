package deploy

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// imageInfo is the part of an image's configuration that the tests read.
type imageInfo struct {
	Config struct {
		User, StopSignal     string
		Entrypoint, Cmd, Env []string
		ExposedPorts, Volume map[string]struct{}
		Labels               map[string]string
		Healthcheck          struct {
			Test                                    []string
			Interval, Timeout, StartPeriod, Retries int
		}
	}
}

// TestImage builds the Dockerfile as the README does, and runs the result.
func TestImage(t *testing.T) {
	tier.Set(t, tier.Artifacts)
	b := newBuildah(t)
	b.build(t, "redlock-proxy")
	c := b.from(t, "redlock-proxy")
	t.Run("contents", c.testContents)
	t.Run("embedded masters", c.testEmbedded)
	t.Run("real masters, a password and a drain", c.testRealMasters)
	t.Run("a job under a lock", c.testJob)
	t.Run("shell", (&shellImage{c.imageInfo, c.root}).test)
	t.Run("minimal equals the release image", func(t *testing.T) { testReleasedImage(t, b) })
	t.Run("minimal lacks only the shell", c.testMinimal)
}

func (c *container) testContents(t *testing.T) {
	version := chartVersion(t)
	c.expect(t, nil, 0, "redlock-proxy "+version+" (go1.", c.entrypoint("--version")...)
	checkYAML(t, []string{c.Config.User, c.Config.StopSignal, c.Config.Labels["org.opencontainers.image.version"]},
		`["65532:65532", SIGTERM, `+version+`]`)
	program, err := os.Stat(filepath.Join(c.root, "redlock-proxy"))
	must(t, err)
	if program.Size() > 30<<20 {
		t.Errorf("the program has %d bytes, want at most 30 MiB", program.Size())
	}
	checkBuiltWithProfile(t, filepath.Join(c.root, "redlock-proxy"))
}

func (c *container) testMinimal(t *testing.T) {
	c.buildah.build(t, "without-shell", "--target", "minimal")
	minimal := c.buildah.from(t, "without-shell")
	const files = `[etc/ssl/certs/ca-certificates.crt, redlock-proxy,
  usr/local/bin/redis-cli, usr/local/bin/redis-server, usr/local/bin/valkey-cli, usr/local/bin/valkey-server]`
	checkYAML(t, minimal.files, files)
	checkYAML(t, slices.DeleteFunc(slices.Clone(c.files), func(path string) bool { return strings.HasPrefix(path, "bin/") }), files)
	if got, want := fmt.Sprintf("%+v", c.Config), fmt.Sprintf("%+v", minimal.Config); got != want {
		t.Errorf("the default target has\n%s\nwant\n%s", got, want)
	}
	minimal.expect(t, nil, 1, "default image has a shell", minimal.entrypoint("sh", "-c", "true")...)
}

// testReleasedImage compares the Dockerfile with the archive for docker load, which the
// release script assembles by itself.
func testReleasedImage(t *testing.T, b buildah) {
	b.build(t, "versioned", "--target", "minimal", "--build-arg", "VERSION=1.2.3", "--build-arg", "REVISION=abc")
	built := b.from(t, "versioned")
	archive := filepath.Join(release(t), "redlock-proxy_1.2.3_"+platform+".image.tar")
	runIn(t, ".", "gunzip", archive+".gz") // buildah 1.28 fails on the compressed file
	b.do(t, "pull", "docker-archive:"+archive)
	released := b.from(t, "redlock-proxy:1.2.3")
	if got, want := fmt.Sprintf("%+v %q", released.Config, released.files), fmt.Sprintf("%+v %q", built.Config, built.files); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for _, c := range []*container{built, released} {
		c.expect(t, nil, 0, "redlock-proxy 1.2.3 (commit abc, "+runtime.Version()+")", c.entrypoint("--version")...)
	}
}

func (c *container) testEmbedded(t *testing.T) {
	port := freePort(t)
	env := []string{"--env", "REDLOCK_LISTEN=127.0.0.1:" + port}
	healthcheck := c.Config.Healthcheck.Test[1:]
	c.expect(t, env, 1, "refused", healthcheck...)
	proxy := c.start(t, env, c.entrypoint()...)
	awaitReply(t, "127.0.0.1:"+port, "+OK", "SET", "my-lock", "token", "NX", "PX", "300000")
	c.expect(t, env, 0, "", healthcheck...)
	c.expect(t, env, 0, "token", "redis-cli", "-p", port, "get", "my-lock")
	terminate(t, proxy)
	checkExit(t, proxy, 0, "")
}

func (c *container) testRealMasters(t *testing.T) {
	masters, port, status := startServers(t, 3), freePort(t), "127.0.0.1:"+freePort(t)
	proxy := c.start(t, []string{"--volume", writeFile(t, t.TempDir(), "password", "hush\n") + ":/run/secrets/password:ro",
		"--env", "REDLOCK_REQUIREPASS_FILE=/run/secrets/password", "--env", "REDLOCK_LISTEN=127.0.0.1:" + port,
	}, c.entrypoint("--masters", strings.Join(masters, ","), "--metrics-addr", status, "--drain-time", "10s")...)
	acquire := func(key, want string, login ...string) {
		t.Helper()
		checkContains(t, runIn(t, ".", "redis-cli", append(login, "-p", port, "set", key, "token", "NX", "PX", "300000")...), want)
	}
	awaitReadyz(t, status, http.StatusOK)
	acquire("my-lock", "NOAUTH")
	acquire("my-lock", "OK", "-a", "hush")
	terminate(t, proxy)
	awaitReadyz(t, status, http.StatusServiceUnavailable)
	acquire("while-draining", "OK", "-a", "hush")
	checkExit(t, proxy, 0, "")
	for _, key := range []string{"my-lock", "while-draining"} {
		awaitReply(t, masters[0], `"token"`, "GET", key)
	}
}

// testJob calls the entry point as a CronJob would. The job is the image's redis-cli.
func (c *container) testJob(t *testing.T) {
	_, masters := startMasters(t, 3)
	proxy, err := harness.StartProxy(build(t), masters)
	must(t, err)
	t.Cleanup(proxy.Kill)
	must(t, proxy.WaitReady(time.Minute))
	_, port, _ := strings.Cut(proxy.Addr, ":")
	env := []string{"--env", "REDLOCK_URL=redis://" + proxy.Addr}
	job := c.entrypoint("run", "--lease", "5m", "report", "--", "redis-cli", "-p", port, "type", "report")
	c.expect(t, env, 0, "string", job...)
	if got, err := harness.Do(proxy.Addr, "SET", "report", "other", "NX", "PX", "300000"); got != "+OK" {
		t.Fatalf("acquire after the job: got %s, %v", got, err)
	}
	c.expect(t, env, 75, "held", job...)
}

func awaitReadyz(t *testing.T, addr string, want int) {
	t.Helper()
	client := http.Client{Timeout: time.Minute}
	must(t, harness.Eventually(time.Minute, func() error {
		page, err := client.Get("http://" + addr + "/readyz")
		if err != nil {
			return err
		}
		defer func() { _ = page.Body.Close() }()
		if body, _ := io.ReadAll(page.Body); page.StatusCode != want {
			return fmt.Errorf("/readyz: got %s, want %d: %s", page.Status, want, body)
		}
		return nil
	}))
}
