package e2e

import (
	"path/filepath"
	"testing"
	"time"
)

// The first read of an expired key stores its expiry. It must not fail where it cannot write.
func TestExpiredKeysAreReadWithoutWriteAccess(t *testing.T) {
	t.Parallel()
	const (
		create = "redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2]) return redis.call('pexpire', KEYS[2], 20)"
		count  = "return redis.call('exists', KEYS[1]) + redis.call('exists', KEYS[2])"
	)
	m := startMasters(t, 3)
	users := filepath.Join(t.TempDir(), "users.acl")
	writeFile(t, users, "user default on nopass ~* &* +@all\nuser viewer on >viewer %R~* +@read +eval_ro\n")
	p := startProxy(t, m, "--aclfile", users)
	writer, reader := dial(t, p.Addr), login(t, p.Addr, "viewer")
	for _, tag := range []string{"{a}", "{b}", "{c}", "{d}"} {
		expect(t, writer, ":1", "EVAL", create, "2", tag+"total", tag+"window")
	}
	time.Sleep(1500 * time.Millisecond) // the TTL and any allowance; a read would store the expiry

	expect(t, reader, "$-1", "GET", "{a}window")
	expect(t, reader, ":1", "EVAL_RO", count, "2", "{b}window", "{a}total")
	for _, r := range m {
		do(t, r.Addr(), "CONFIG", "SET", "maxmemory", "1")
	}
	expect(t, reader, "$-1", "GET", "{c}window")
	expect(t, writer, ":0", "DEL", "{c}window")
	expect(t, reader, ":1", "EVAL_RO", count, "2", "{d}window", "{a}total")
}
