package integration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestDocumentedMasterACL runs the proxy with only the permissions that the
// deployment guide lists.
func TestDocumentedMasterACL(t *testing.T) {
	t.Parallel()
	rules := documentedMasterACL(t)

	t.Run("complete", func(t *testing.T) {
		t.Parallel()
		m := startMastersWithACL(t, rules)
		useMasterCommands(t, m)
		for _, r := range m {
			expect(t, dial(t, r.Addr()), "[]", "ACL", "LOG")
		}
	})
	t.Run("without optional commands", func(t *testing.T) {
		t.Parallel()
		useMasterCommands(t, startMastersWithACL(t, rules+" -config -client"))
	})
}

func documentedMasterACL(t *testing.T) string {
	t.Helper()
	_, rules, found := strings.Cut(read(t, "../docs/deployment.md"), "\n    user redlock ")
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
