package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// TestDocumentedMasterACL runs the proxy with only the permissions that the
// deployment guide lists.
func TestDocumentedMasterACL(t *testing.T) {
	t.Parallel()
	t.Run("complete", func(t *testing.T) {
		t.Parallel()
		m := startClosedMasters(t, "")
		useMasterCommands(t, m)
		for _, r := range m {
			expect(t, dialOperator(t, r), "[]", "ACL", "LOG")
		}
	})
	t.Run("without optional commands", func(t *testing.T) {
		t.Parallel()
		useMasterCommands(t, startClosedMasters(t, " -config -client"))
	})
	t.Run("default user is closed", func(t *testing.T) {
		t.Parallel()
		c := dial(t, startClosedMasters(t, "")[0].Addr())
		expectPart(t, on(t, c, "FLUSHALL"), "-NOAUTH")
		for _, password := range []string{"", "secret"} {
			expectPart(t, on(t, c, "AUTH", "default", password), "-WRONGPASS")
		}
	})
}

// Redis 7.0 replays its AOF as the default user, and skips the transactions which that user
// may not run. The password rotation is part of the test because it rewrites the ACL file.
func TestDocumentedMasterACLKeepsLocksThroughRotationAndReboot(t *testing.T) {
	t.Parallel()
	m := startClosedMasters(t, "", persistent...)
	file := filepath.Join(t.TempDir(), "password")
	writeFile(t, file, "secret")
	login := []string{"--masters-username", "redlock", "--masters-password-file", file}
	p := startProxy(t, m, login...)
	setUser := func(rule string) {
		for _, r := range m {
			c := dialOperator(t, r)
			expect(t, c, "+OK", "ACL", "SETUSER", "redlock", rule)
			expect(t, c, "+OK", "ACL", "SAVE")
		}
	}
	setUser(">new")
	writeFile(t, file, "new")
	says(t, p, "msg=reloaded", "--masters-password-file")
	setUser("<secret")
	expect(t, dial(t, p.Addr), "+OK", acquire("held", "mine", "600000")...)
	waitHeld(t, m, "held", "mine")

	p.Kill()
	restartAll(t, m)
	expect(t, dial(t, startProxy(t, m, login...).Addr), "$-1", acquire("held", "other", lockTTL)...)
	expectPart(t, do(t, m[0].Addr(), "AUTH", "redlock", "secret"), "-WRONGPASS")
}

// With a restricted default user, Redis 7.0 restarts without the lock.
func TestMastersThatSkippedPartOfTheirAOFAreNotDurable(t *testing.T) {
	t.Parallel()
	m := startClosedMasters(t, "", persistent...)
	login := []string{"--masters-username", "redlock", "--masters-password", "secret"}
	p := startProxy(t, m, login...)
	expect(t, dial(t, p.Addr), "+OK", acquire("held", "mine", "600000")...)
	waitHeld(t, m, "held", "mine")
	for _, r := range m {
		c := dialOperator(t, r)
		expect(t, c, "+OK", "ACL", "SETUSER", "default", "reset")
		expect(t, c, "+OK", "ACL", "SAVE")
	}
	p.Kill()
	restartAll(t, m)
	if on(t, dialOperator(t, m[0]), "EXISTS", "held") == ":1" { // Redis 8 replays everything
		expect(t, dial(t, startProxy(t, m, login...).Addr), "$-1", acquire("held", "other", lockTTL)...)
		return
	}
	p = startUnreadyProxy(t, m.addrs(), login...)
	driveUntilStatus(t, p, func() {
		if got := do(t, p.Addr, acquire("held", "other", lockTTL)...); got == "+OK" {
			t.Fatal("the lock has a second holder")
		}
	}, "REDLOCK ADMIT ALL FORCE")
	admit(t, p.Addr, "ALL", "FORCE")
	awaitFinding(t, p, wantedFinding{"aof_replay", "warning", "could not replay", "default user"})
	if status := do(t, p.Addr, "REDLOCK", "STATUS"); strings.Contains(status, "appendfsync") {
		t.Errorf("status advises settings that the masters have: %s", status)
	}
}

// startClosedMasters starts masters with the guide's whole ACL file, and further rules for the proxies' user.
func startClosedMasters(t *testing.T, moreRules string, extra ...string) (m masters) {
	t.Helper()
	users := regexp.MustCompile(`(?m)\buser \w+ (on|off)\b.*$`).FindAllString(read(t, "../../docs/deployment.md"), -1)
	rules := documentedMasterACL(t)
	acl := strings.Replace(strings.Join(users, "\n"), rules, rules+moreRules, 1)
	for range 3 {
		file := filepath.Join(t.TempDir(), "users.acl")
		writeFile(t, file, acl+"\n")
		r := startMasters(t, 1, append([]string{"--aclfile", file}, extra...)...)[0]
		r.User, r.Password = "admin", "other-secret"
		m = append(m, r)
	}
	return m
}

func dialOperator(t *testing.T, r *harness.Redis) *harness.Conn {
	t.Helper()
	c := dialDB(t, r, 0)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// documentedMasterACL returns the rules of the proxies' user.
func documentedMasterACL(t *testing.T) string {
	t.Helper()
	_, rules, found := strings.Cut(read(t, "../../docs/deployment.md"), "\n    user redlock ")
	if !found {
		t.Fatal("the deployment guide has no ACL line")
	}
	rules, _, _ = strings.Cut(rules, "\n")
	return rules
}

func startMastersWithACL(t *testing.T, rules string) masters {
	t.Helper()
	file := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(file, []byte("user redlock "+rules+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return startMasters(t, 3, "--aclfile", file)
}

// useMasterCommands exercises locks, fencing, registers, listings, pub/sub and a resync.
func useMasterCommands(t *testing.T, m masters) {
	t.Helper()
	p := startProxy(t, m, "--masters-username", "redlock", "--masters-password", "secret")
	c, subscriber := dial(t, p.Addr), dial(t, p.Addr)
	run := func(line, prefix string) {
		t.Helper()
		if got := on(t, c, strings.Fields(line)...); !strings.HasPrefix(got, prefix) {
			t.Fatalf("%s: got %s, want %s…", line, got, prefix)
		}
	}
	run("SET held mine NX PX 60000", "+OK")
	run("SET held mine IFEQ mine PX 90000", "+OK")
	expect(t, c, ":1", extend("held", "mine", "120000")...)
	run("REDLOCK FENCE held mine", ":")
	run("REDLOCK LOCK queued mine 60000 WAIT 5000", ":")
	run("MSETNX a mine b mine", ":1")
	run("DEL a b", ":2")
	run("INCR counter", ":1")
	run("EXPIRE counter 120", ":1")
	run("KEYS h*", `["held"]`)
	if got := on(t, c, "REDLOCK", "LOCKS"); !strings.Contains(got, "queued") {
		t.Errorf("REDLOCK LOCKS: %s", got)
	}
	expect(t, subscriber, `["psubscribe" "other*" :1]`, "PSUBSCRIBE", "other*")
	expect(t, subscriber, `["punsubscribe" "other*" :0]`, "PUNSUBSCRIBE", "other*")
	expect(t, subscriber, `["subscribe" "news" :1]`, "SUBSCRIBE", "news")
	run("PUBSUB NUMSUB news", `["news" :1]`)
	run("PUBSUB CHANNELS", `["news"]`)
	run("PUBLISH news hello", ":1")
	if got, err := subscriber.Read(); err != nil || got != `["message" "news" "hello"]` {
		t.Fatalf("subscriber: got %s, %v", got, err)
	}
	expect(t, subscriber, `["unsubscribe" "news" :0]`, "UNSUBSCRIBE", "news")

	waitHeld(t, m, "held", "mine")
	if err := m[2].Restart(); err != nil {
		t.Fatal(err)
	}
	waitHeld(t, m, "held", "mine")
	waitStanding(t, p.Addr, m[2], "votes")
	run("INCR counter", ":2")
	expect(t, c, ":1", release("held", "mine")...)
}
