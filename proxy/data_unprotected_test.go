package proxy

import (
	"crypto/sha1"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/proxy/internal/data"
)

const (
	hashAcquire = `"if redis.call('exists',KEYS[1])==0 then redis.call('hincrby',KEYS[1],ARGV[1],1) redis.call('pexpire',KEYS[1],600000) return 1 end return 0"`
	hashRelease = `"if redis.call('hexists',KEYS[1],ARGV[1])==0 then return 0 end if redis.call('hincrby',KEYS[1],ARGV[1],-1)==0 then redis.call('del',KEYS[1]) end return 1"`
	zsetAcquire = `"if redis.call('zcard',KEYS[1])>0 then return 0 end redis.call('zadd',KEYS[1],1,ARGV[1]) return redis.call('pexpire',KEYS[1],600000)"`
	zsetRelease = `"if not redis.call('zscore',KEYS[1],ARGV[1]) then return 0 end return redis.call('zrem',KEYS[1],ARGV[1])"`
)

func digestOf(quoted string) string {
	return fmt.Sprintf("%x", sha1.Sum([]byte(strings.Trim(quoted, `"`))))
}

// statusAfter runs commands on one connection, and returns REDLOCK STATUS.
func statusAfter(t *testing.T, addr string, lines ...string) string {
	t.Helper()
	if replies := sayAll(t, addr, lines...); strings.Contains("\n"+replies, "\n-") {
		t.Fatalf("%q: %s", lines, replies)
	}
	return sayAll(t, addr, "REDLOCK STATUS")
}

func TestUnprotectedLocksAreNamedHoweverTheyAreTaken(t *testing.T) {
	_, addr := serveData(t)
	for form, steps := range testenv.Sorted(map[string][2]string{ // acquire and release
		"plain":       {"SET $ t NX PX 600000", "DEL $"},
		"hash":        {"EVAL " + hashAcquire + " 1 $ u", "EVAL " + hashRelease + " 1 $ u"},
		"zset":        {"SCRIPT LOAD " + zsetAcquire + ";EVALSHA " + digestOf(zsetAcquire) + " 1 $ t", "EVAL " + zsetRelease + " 1 $ t"},
		"semaphore":   {"EVAL " + zsetAcquire + " 1 $ t", `EVAL "return redis.call('zrem',KEYS[1],ARGV[1])" 1 $ t`},
		"watch":       {"WATCH $;EXISTS $;MULTI;PSETEX $ 600000 1;EXEC", "DEL $"},
		"field":       {"HSETNX $ reports 1", "HDEL $ reports"},
		"setnx":       {"SETNX $ t", "EXPIRE $ 600"},
		"endless":     {"SET $ t NX", "DEL $"},
		"transaction": {"MULTI;SET $ t NX PX 600000;EXEC", "DEL $"},
	}) {
		for shape, commands := range testenv.Sorted(map[string]string{form + ":mutex:*": steps[0], form + ":*": steps[0] + ";" + steps[1]}) {
			lines := strings.Split(strings.ReplaceAll(commands, "$", strings.Replace(shape, "*", "7", 1)), ";")
			if status := statusAfter(t, addr, lines...); !strings.Contains(status, " "+shape) {
				t.Errorf("%s is missing in %s", shape, status)
			}
		}
	}
}

func TestDataIsNotReportedAsALock(t *testing.T) {
	_, addr := serveData(t, withKeys(t, data.Config{LockKeys: []string{"lock:*"}, DataKeys: []string{"seen:*"}}))
	status := statusAfter(t, addr, "SET seen:1 t NX EX 600", "SET lock:1 t NX EX 600", "SET page v EX 600", "DEL page", "DEL old:mutex",
		"HSETNX job created 1", "HDEL job other", "EXPIRE job 600", "SETNX first 1", "EVAL "+zsetAcquire+" 1 rate t",
		"WATCH a", "MULTI", "SETEX b 600 v", "EXEC", "DEL b")
	if strings.Contains(status, "not protected") {
		t.Error(status)
	}
}

func TestAScriptCachedOnlyOnTheBackendIsJudgedByItsKey(t *testing.T) {
	redis, addr := serveData(t, withKeys(t, data.Config{}))
	sayAll(t, redis.Addr, "SCRIPT LOAD "+hashRelease)
	status := statusAfter(t, addr, "EVALSHA "+digestOf(hashRelease)+" 2 stock redisson_lock__channel:{stock} u", "EVALSHA "+digestOf(hashRelease)+" 1 cart u")
	if !strings.Contains(status, "(uses: 1): stock;") {
		t.Error(status)
	}
}

// lineLog passes each line of a log to a channel.
type lineLog chan string

func (l lineLog) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestNoIDOfAnUnprotectedLockIsShown(t *testing.T) {
	log := make(lineLog, 100)
	_, addr := serveData(t, withKeys(t, data.Config{Logger: slog.New(slog.NewTextHandler(log, nil))}))
	shown := statusAfter(t, addr, "SET SESSION:k3v9q0e7hg1m5t2a8c4f6b0d1u_LOCK t NX EX 600", "SET SESSION:ghijklmnopqrstuvabcdefghij_LOCK t NX EX 600")
	for len(log) > 0 {
		shown += <-log
	}
	if strings.Count(shown, "SESSION:") != 2 || strings.Count(shown, "SESSION:*_LOCK") != 2 {
		t.Errorf("want the shape once in status and once in the log: %s", shown)
	}
}

func TestDryRunReportsOnlyTheLocksThatItsPatternsMiss(t *testing.T) {
	_, s, addr := runData(t, withKeys(t, data.Config{TryLockKeys: []string{"lock:*"}}))
	status := statusAfter(t, addr, "SET lock:1 t NX EX 600", "EVAL "+hashAcquire+" 1 {lock:2}:mutex u")
	if strings.Contains(status, "--data-keys") || !strings.Contains(status, "would move to the masters: 2") {
		t.Errorf("want two commands that would move, and no advice to leave their keys on the backend: %s", status)
	}
	if status = statusAfter(t, addr, "SET job:mutex t NX EX 600"); !strings.Contains(status, "(uses: 1): job:mutex;") {
		t.Errorf("want only job:mutex as an unprotected lock: %s", status)
	}
	if uses, _ := s.data.Strays(); uses != 3 {
		t.Errorf("the metric counts %d uses, want 3, so that a forgotten dry run raises the alert", uses)
	}
}
