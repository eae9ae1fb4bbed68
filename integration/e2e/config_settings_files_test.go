package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

func TestPasswordsRotateWithoutARestart(t *testing.T) {
	t.Parallel()
	servers := masters{startRedis(t), startRedis(t), startRedis(t), startRedis(t)}
	for _, r := range servers {
		if err := r.SetPassword("old"); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(t.TempDir(), "password")
	writeFile(t, file, "old\n")
	p := startProxy(t, servers[:3], "--data", "valkey://"+servers[3].Addr()+"/0?protocol=3", "--lock-keys", "lock:*",
		"--requirepass-file", file, "--masters-password-file", file, "--data-password-file", file, "--metrics-password-file", file)

	writeFile(t, file, "")
	p.Signal(syscall.SIGHUP)
	says(t, p, "reload failed", "--metrics-password-file")
	client := dial(t, p.Addr)
	expect(t, client, "+OK", "AUTH", "old")

	writeFile(t, file, "new\n") // without a signal
	for _, flag := range []string{"--requirepass-file", "--masters-password-file", "--data-password-file", "--metrics-password-file"} {
		says(t, p, "msg=reloaded", flag+" changed=true")
	}
	for _, r := range servers {
		c := dial(t, r.Addr())
		expect(t, c, "+OK", "AUTH", "old")
		expect(t, c, "+OK", "CONFIG", "SET", "requirepass", "new")
		on(t, c, "CLIENT", "KILL", "TYPE", "normal")
	}
	expect(t, client, "+PONG", "PING")
	for _, key := range []string{"lock:a", "cached"} {
		eventually(t, soon, func() error { // until the proxy has reconnected
			c := dial(t, p.Addr)
			expect(t, c, "+OK", "AUTH", "new")
			if got, err := c.Do("EXISTS", key); got != ":0" {
				return fmt.Errorf("EXISTS %s: %s, %v", key, got, err)
			}
			return nil
		})
	}
	expectPart(t, do(t, p.Addr, "AUTH", "old"), "WRONGPASS")
	for password, want := range map[string]int{"old": http.StatusUnauthorized, "new": http.StatusOK} {
		scraper := harness.Proxy{Metrics: "user:" + password + "@" + p.Metrics}
		if got, _, err := scraper.Get("/metrics"); got != want {
			t.Errorf("/metrics with the %s password: got %d, %v, want %d", password, got, err, want)
		}
	}
}

func TestUnprotectedLocksAreReportedEverywhere(t *testing.T) {
	p := startProxyOn(t, nil, "--embedded-masters", "3", "--data", startRedis(t).Addr(), "--lock-keys", "lock:* *:mutex")
	_, page, err := p.Get("/")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"memory only", "lock:*,*:mutex"} {
		says(t, p, "level=WARN", want)
		expectPart(t, page, want)
		expectPart(t, do(t, p.Addr, "REDLOCK", "STATUS"), want)
		expectPart(t, do(t, p.Addr, "INFO", "redlock"), want)
	}
	if got, err := p.Metric("redlock_proxy_embedded_masters"); got != 3 {
		t.Errorf("embedded_masters: got %v, %v, want 3", got, err)
	}
}

func TestListsAndLimitsReachTheServer(t *testing.T) {
	p := startProxyOn(t, nil, "--wait", "a*=1ms,b*=1m", "--log-locks", "a*,b*", "--max-in-flight", "1",
		"--client-query-buffer-limit", "4mb", "--client-output-buffer-limit", "2mb", "--pubsub-output-buffer-limit", "3mb")
	c := dial(t, p.Addr)
	expect(t, c, "+OK", "SET", "b1", "first", "NX", "PX", "1000")
	expect(t, c, "+OK", "SET", "b1", "second", "NX", "PX", "60000") // waits for the expiry
	waitLog(t, p, "key=b1")
	expectPart(t, on(t, c, "CONFIG", "GET", "client-query-buffer-limit"), "4194304")
	expectPart(t, on(t, c, "CONFIG", "GET", "client-output-buffer-limit"), "normal 2097152 0 0 slave 0 0 0 pubsub 3145728")
	expect(t, c, "+OK", "MULTI")
	expect(t, c, "+QUEUED", "GET", "b1")
	expect(t, c, `["second"]`, "EXEC")
	expect(t, c, "+OK", "MULTI")
	expect(t, c, "+QUEUED", "GET", "b1")
	expectPart(t, on(t, c, "GET", "b1"), "-ERR")
}

func TestAPasswordInTheUserPartIsExplained(t *testing.T) {
	code, out := runProxy(t, nil, "advise", "redis://hunter2@"+startRedis(t, "--requirepass", "hunter2").Addr())
	expectPart(t, out, "a user name is set but no password")
	if code != 1 || strings.Contains(out, "hunter2") {
		t.Errorf("exit code %d: %s", code, out)
	}
}

func TestDataBackendTLSOptions(t *testing.T) {
	ca, err := harness.NewAuthority(t.TempDir(), "data-ca")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue("localhost", time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	port, err := harness.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	startRedis(t, "--tls-port", fmt.Sprint(port), "--tls-cert-file", pair.Cert, "--tls-key-file", pair.Key, "--tls-auth-clients", "no")
	for flag, want := range map[string]string{
		"--data-tls-ca-cert-file=" + ca.File: "+OK", "--data-tls-skip-verify": "+OK", "--data-tls-skip-verify=false": "unknown authority",
	} {
		p := startProxyOn(t, nil, "--data", "rediss://"+harness.LocalAddr(port)+"?ssl_cert_reqs=none", flag)
		expectPart(t, do(t, p.Addr, "SET", "cached", "value"), want)
	}
}

func TestPrintConfigChecksAFileFromACLSave(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	writeFile(t, file, "")
	c := dial(t, startRedis(t, "--aclfile", file).Addr())
	for i, name := range regexp.MustCompile(`[\w|-]+`).FindAllString(on(t, c, "COMMAND", "LIST"), -1) {
		expect(t, c, "+OK", "ACL", "SETUSER", fmt.Sprint("user", i), "+@all", "-"+name)
	}
	expect(t, c, "+OK", "ACL", "SAVE")
	if code, out := runProxy(t, nil, "--print-config", "--aclfile", file); code != 0 {
		t.Errorf("exit code %d: %s", code, out)
	}
	writeFile(t, file, "user u +@all -flushal")
	if code, out := runProxy(t, nil, "--print-config", "--aclfile", file); code != 2 {
		t.Errorf("mistyped command: exit code %d: %s", code, out)
	}
}

func TestACLDatabaseRulesAreEnforced(t *testing.T) {
	p, _ := startUsersProxy(t, "user valkey on nopass ~* &* db=1 +@all\nuser redis on nopass ~* +@all -select +select|1\n",
		"--data", startRedis(t).Addr(), "--lock-keys", "lock:*")
	for _, user := range []string{"valkey", "redis"} {
		c := login(t, p.Addr, user)
		expectPart(t, on(t, c, "SELECT", "2"), "NOPERM")
		expect(t, c, "+OK", "SELECT", "1")
		for _, key := range []string{"lock:a", "cached"} {
			expect(t, c, ":0", "EXISTS", key)
			if got := on(t, c, "EVAL", "redis.call('select', 2) return redis.call('exists', KEYS[1])", "1", key); got[0] != '-' {
				t.Errorf("%s read %s in database 2: %s", user, key, got)
			}
		}
	}
	c := login(t, p.Addr, "valkey")
	for _, command := range []string{"GET lock:a", "GET cached", "KEYS *", "FLUSHALL"} {
		expectPart(t, on(t, c, strings.Fields(command)...), "NOPERM")
	}
}

func TestAnUnreachableDataBackendIsNotAPermissionError(t *testing.T) {
	backend := startRedis(t)
	backend.Kill()
	p, _ := startUsersProxy(t, "user default on nopass ~* +get\n", "--data", backend.Addr())
	expectPart(t, do(t, p.Addr, "GET", "cached"), "-LOADING")
}
