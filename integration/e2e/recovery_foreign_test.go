package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// plantLeftover stores a copy with a grant ID, as a proxy does.
func plantLeftover(t *testing.T, r *harness.Redis, key, token string) {
	t.Helper()
	do(t, r.Addr(), "SET", "redlock-proxy:{redlock}:g:"+key, "64", "EXAT", "4000000000")
	do(t, r.Addr(), "SET", key, token, "EXAT", "4000000000")
}

// awaitScrub waits until the scrub has removed a new leftover, and so has dealt with older keys.
func awaitScrub(t *testing.T, r *harness.Redis) {
	t.Helper()
	plantLeftover(t, r, "leftover", "token")
	awaitTextInReply(t, r.Addr(), ":0", "EXISTS", "leftover")
}

func TestAdmittedSessionsStayAndHoldBackARestart(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	app := dial(t, m[0].Addr())
	expect(t, app, "+OK", "SET", "session", "v", "EX", "3600")
	expect(t, app, "+OK", "SET", "monitor:beat", "v", "EX", "3600")
	expect(t, app, ":1", "RPUSH", "queue", "v")
	expect(t, app, ":1", "EXPIRE", "queue", "3600")
	for _, r := range m[:2] {
		do(t, r.Addr(), "SET", "library", "token", "EX", "3600")
	}
	p := startUnreadyProxy(t, m.addrs(), "--ignore-foreign-keys", "monitor:*")
	awaitTextInReply(t, p.Addr, "belongs in --data", "REDLOCK", "STATUS")
	admit(t, p.Addr, "ALL")
	second := startProxy(t, m, "--ignore-foreign-keys", "monitor:*")
	awaitScrub(t, m[0])
	expect(t, app, ":3", "EXISTS", "session", "monitor:beat", "queue")
	for _, addr := range []string{p.Addr, second.Addr} {
		awaitTextInReply(t, addr, "Another program has written to the masters (keys: 3)", "REDLOCK", "STATUS")
		awaitTextInReply(t, addr, `has written (keys: 1, such as "session" on `+m[0].Addr(), "REDLOCK", "STATUS")
		awaitTextInReply(t, addr, "has written (keys: 1); move", "INFO", "redlock")
	}
	awaitFinding(t, p, wantedFinding{"foreign_keys", "warning", "Another program has written", "belongs in --data"})
	expect(t, app, ":1", "DEL", "session")
	awaitTextInReply(t, p.Addr, "OK to stop one master", "REDLOCK", "STATUS")
	expect(t, dial(t, m[2].Addr()), ":1", "EXISTS", "library", "monitor:beat")
}

func TestTwoMastersRespectDirectLocks(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 2)
	direct := dial(t, m[0].Addr())
	expect(t, direct, "+OK", acquire("before", "first", "600000")...)
	p := startUnreadyProxy(t, m.addrs(), "--unique-tokens", "*")
	waitStanding(t, p.Addr, m[0], "bootstrap needs empty masters")
	admit(t, p.Addr, "ALL")
	awaitTextInReply(t, p.Addr, "+OK", acquire("own", "token", "600000")...)
	expect(t, direct, ":1", "EXISTS", "redlock-proxy:{redlock}:g:own")
	expect(t, direct, "+OK", acquire("{tag}during", "first", "600000")...)
	expect(t, direct, ":1", "HSET", "{tag}hash", "first", "1")
	expect(t, direct, ":1", "EXPIRE", "{tag}hash", "3600")
	awaitScrub(t, m[0])
	denied, c := on(t, direct, acquire("own", "second", lockTTL)...), dial(t, p.Addr)
	for _, key := range []string{"before", "{tag}during"} {
		expect(t, c, denied, acquire(key, "second", lockTTL)...)
		if got := on(t, c, "GETSET", key, "second"); !strings.HasPrefix(got, "-UNAVAILABLE NOQUORUM") {
			t.Errorf("GETSET %s: got %s, want NOQUORUM", key, got)
		}
		expect(t, direct, ":1", release(key, "first")...)
		expect(t, c, "+OK", acquire(key, "second", lockTTL)...)
	}
	if got := on(t, c, "HSETNX", "{tag}hash", "first", "1"); !strings.HasPrefix(got, "-WRONGTYPE") {
		t.Errorf("HSETNX on a direct client's hash: got %s, want WRONGTYPE", got)
	}
}

func TestAdmitNamesTheDatabasesThatItLeavesOut(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 2)
	direct := dial(t, m[0].Addr())
	expect(t, direct, "+OK", "SELECT", "2")
	expect(t, direct, "+OK", acquire("held", "first", "600000")...)
	p := startProxy(t, m)
	c := dial(t, p.Addr)
	if got := on(t, c, "REDLOCK", "ADMIT", "ALL"); !strings.Contains(got, "SELECT 2") {
		t.Errorf("got %s, want the steps for database 2", got)
	}
	expect(t, c, "+OK", "SELECT", "2")
	if got := on(t, c, "REDLOCK", "ADMIT", "ALL"); !strings.Contains(got, "db 2: "+m[0].Addr()+" is admitted") || strings.Contains(got, "SELECT") {
		t.Fatalf("got %s, want database 2 admitted", got)
	}
	expect(t, c, "+OK", acquire("free", "second", lockTTL)...)
	expect(t, c, "$-1", acquire("held", "second", lockTTL)...)
	awaitTextInReply(t, p.Addr, "in database 2", "REDLOCK", "STATUS")
}

// wantRejectedBackend checks that non-lock keys fail with a reason, and that locks work.
func wantRejectedBackend(t *testing.T, p *harness.Proxy, reason string) {
	t.Helper()
	awaitTextInReply(t, p.Addr, reason, "REDLOCK", "STATUS")
	if got := do(t, p.Addr, "SET", "session", "v"); !strings.HasPrefix(got, "-LOADING") || !strings.Contains(got, reason) {
		t.Errorf("SET: got %s, want LOADING with %q", got, reason)
	}
	if got := do(t, p.Addr, "REDLOCK", "MOVE", "DATA"); !strings.HasPrefix(got, "-ERR") || !strings.Contains(got, reason) {
		t.Errorf("MOVE: got %s, want ERR with %q", got, reason)
	}
	expect(t, dial(t, p.Addr), "+OK", acquire("lock:"+reason+p.Addr, "token", lockTTL)...)
}

func TestBackendThatIsAMasterOrTheProxyIsDown(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	alias, err := harness.StartRelay(m[0].Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer alias.Close()
	p := startProxy(t, m, "--data", alias.Addr(), "--lock-keys", "lock:*")
	wantRejectedBackend(t, p, "the same server as the master "+m[0].Addr())
	alias.Retarget(p.Addr)
	wantRejectedBackend(t, p, "this proxy or another redlock-proxy")
	alias.Retarget(startRedis(t, "--rename-command", "INFO", "").Addr()) // an unknown identity
	awaitTextInReply(t, p.Addr, "+OK", "SET", "session", "v")
	for _, r := range m {
		expect(t, dial(t, r.Addr()), ":0", "EXISTS", "session")
	}
}

func TestBackendThatIsAMasterTakesNoWriteAtTheStart(t *testing.T) {
	tier.Set(t, tier.Timing)
	m := startMasters(t, 1)
	p := startUnreadyProxy(t, m.addrs(), "--data", strings.Replace(m[0].Addr(), "127.0.0.1", "localhost", 1), "--lock-keys", "lock:*")
	if got := do(t, p.Addr, "SET", "session", "v"); !strings.HasPrefix(got, "-LOADING") {
		t.Errorf("got %s, want LOADING", got)
	}
}

func TestBackendIsRecognizedAsAProxyByARestrictedUser(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(users, []byte("user default on nopass ~* &* +@all -@admin\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	other := startProxy(t, startMasters(t, 1), "--aclfile", users)
	// An existing quorum would not be ready before a scan of its new backend.
	wantRejectedBackend(t, startProxy(t, startMasters(t, 1), "--data", other.Addr, "--lock-keys", "lock:*"), "another redlock-proxy")
}

// The monitor's connection still leads to the old server.
func TestBackendAddressIsTakenOverByTheProxy(t *testing.T) {
	t.Parallel()
	alias, err := harness.StartRelay(startRedis(t).Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer alias.Close()
	p := startProxy(t, startMasters(t, 1), "--data", alias.Addr(), "--lock-keys", "lock:*", "--maxclients", "100")
	expect(t, dial(t, p.Addr), "+OK", "SET", "session", "v")
	alias.Retarget(p.Addr)
	if got := do(t, p.Addr, "BLPOP", "queue", "0.01"); !strings.Contains(got, "it is this proxy") { // on a new connection
		t.Errorf("BLPOP: got %s, want the reason", got)
	}
}
