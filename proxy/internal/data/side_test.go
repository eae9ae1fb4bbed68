package data

import (
	"bytes"
	"strings"
	"testing"
)

func TestWhatBelongsToALock(t *testing.T) {
	r := &Redis{cfg: Config{LockKeys: []string{"lock:*", "*:mutex", "@simple-redis-mutex:lock-*"}}}
	for key, want := range map[string]bool{
		"lock:a": true, "a:mutex": true, "lock": false, "block:a": false, "": false, "a{b}": false,
		"lock-signal:a": true, "lock-signal": false,
		"redisson_lock__channel:{lock:a}": true, "redisson_lock__channel:lock:{a}": true, "redisson_lock__channel:{b}": false,
		"redisson_unlock_latch:{lock:a}:7": true, "{lock:a}:7:rwlock_timeout": true,
		"@simple-redis-mutex:locks-releases": true, "@simple-redis-mutex:other": false,
	} {
		if got := r.IsLock([]byte(key)); got != want {
			t.Errorf("%q: %v", key, got)
		}
	}
}

func TestDataKeysOverrideLockKeys(t *testing.T) {
	r := &Redis{cfg: Config{LockKeys: []string{"lock:*", "*:lock"}, DataKeys: []string{"bull:*", "lock:old"}}}
	for key, want := range map[string]bool{
		"a:lock": true, "lock:a": true, "x:{lock:a}": true, "lock-signal:a": true,
		"bull:1:lock": false, "bull:{lock:a}": false, "lock:old": false,
		"redisson_lock__channel:{lock:old}": false, "lock-signal:old": false,
	} {
		if got := r.IsLock([]byte(key)); got != want {
			t.Errorf("%q: %v", key, got)
		}
	}
}

func TestTheLocksOfACommand(t *testing.T) {
	r := &Redis{cfg: Config{LockKeys: []string{"lock:*"}}}
	for line, want := range map[string]string{
		"SET lock:a lock:b NX": "lock:a",
		"DEL lock:a lock:b":    "lock:a lock:b",
		"EVALSHA sha 3 lock:a redisson_lock__channel:{lock:a} redisson_unlock_latch:{lock:a}:7 lock:b": "lock:a",
		"EVAL script 0 lock:a":  "lock:a",
		"RPUSH lock-signal:a 1": "",
	} {
		var args [][]byte
		for word := range strings.FieldsSeq(line) {
			args = append(args, []byte(word))
		}
		if got := strings.Join(r.LocksOf(args), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestFirstKeyOfSeveralKeySpecifications(t *testing.T) {
	r := &Redis{}
	r.table.Store(builtinTable())
	for _, line := range []string{"COPY first b", "ZRANGESTORE first b 0 -1", "BITOP AND first b c", "GEORADIUS first 0 0 1 km STORE b", "PFMERGE first b"} {
		if key, ok := r.FirstKey(bytes.Fields([]byte(line))); !ok || string(key) != "first" {
			t.Errorf("%s: got %q, %v", line, key, ok)
		}
	}
}
