package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

func TestAdviceProtectsLeadersAndFencedLocks(t *testing.T) {
	t.Parallel()
	const (
		reset  = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("set",KEYS[1],ARGV[1],"EX",600) end`
		fenced = `if redis.call("set",KEYS[1],ARGV[1],"NX","EX",600) then return redis.call("incr",KEYS[2]) end`
	)
	backend, m := startRedis(t), startMasters(t, 3)
	direct := dial(t, backend.Addr())
	for _, key := range []string{"app:leader", "scheduler:lease", "cron:primary", "session:7"} {
		expect(t, direct, "+OK", "SET", key, "me", "NX", "EX", "600")
	}
	work := func(c *harness.Conn, id, fence string) {
		expect(t, c, ":1", "EXPIRE", "app:leader", "600")
		expect(t, c, "+OK", "SET", "scheduler:lease", "me", "XX", "EX", "600")
		expect(t, c, "+OK", "EVAL", reset, "1", "cron:primary", "me")
		expect(t, c, fence, "EVAL", fenced, "2", "account:7", "fence:7", id)
		expect(t, c, ":1", "EVAL", adviseRelease, "1", "account:7", id)
		expect(t, c, "+OK", "SET", "payment:"+id, "running", "NX", "EX", "600")
		expect(t, c, "+OK", "SET", "payment:"+id, "paid", "EX", "600")
		expect(t, c, ":1", "EXPIRE", "session:7", "600")
	}
	advice := adviseDuring(t, direct, backend.Addr(), func() { work(direct, "1", ":1"); work(direct, "2", ":2") })
	patterns := advisedKeys(advice)
	if patterns != "account:*,app:leader,cron:primary,fence:*,scheduler:lease" || !regexp.MustCompile(`(?s)Possible.*"payment:\*".*idempotency`).MatchString(advice) {
		t.Fatalf("got %s", advice)
	}
	_ = direct.Close()
	before := startProxy(t, m, "--data", backend.Addr(), "--try-lock-keys", patterns)
	moveUntil(t, before, "DATA")
	flags := []string{"--data", backend.Addr(), "--lock-keys", patterns}
	a, b := startProxy(t, m, flags...), startProxy(t, m, flags...)
	before.Kill()
	moveUntil(t, a, "MASTERS")
	moveUntil(t, b, "MASTERS")
	work(dial(t, a.Addr), "3", ":3")
	work(dial(t, b.Addr), "4", ":4")
	direct = dial(t, backend.Addr())
	expect(t, direct, ":0", "EXISTS", "app:leader", "scheduler:lease", "cron:primary", "fence:7")
	expect(t, direct, ":2", "EXISTS", "session:7", "payment:4")
	t.Cleanup(func() { do(t, a.Addr, "DEL", "fence:7") }) // it has no TTL
}

func TestAdviseWarnsOfKeyspaceEvents(t *testing.T) {
	t.Parallel()
	const pattern, channel = "PSUBSCRIBE __keyspace*:leader", "SUBSCRIBE __keyevent@0__:del"
	for _, tt := range []struct {
		name, setting, denied string
		before, briefly       string // subscriptions
		warns                 bool
	}{
		{name: "a pattern", setting: "KEA", before: pattern, warns: true},
		{name: "an event channel", setting: "Eg", before: channel, warns: true},
		{name: "a waiter that leaves", setting: "KEA", briefly: pattern, warns: true},
		{name: "CONFIG is denied", denied: "-config", before: pattern, warns: true},
		{name: "PUBSUB is denied", setting: "KEA", denied: "-pubsub", before: channel, warns: true},
		{name: "no events", before: pattern, briefly: channel},
		{name: "no subscriber", setting: "KEA", denied: "-config"},
		{name: "another channel", setting: "KEA", before: "SUBSCRIBE news"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := startRedis(t)
			admin := dial(t, r.Addr())
			expect(t, admin, "+OK", "CONFIG", "SET", "notify-keyspace-events", tt.setting)
			expect(t, admin, "+OK", strings.Fields("ACL SETUSER reader on >pw ~* +@all "+tt.denied)...)
			if tt.before != "" {
				on(t, dial(t, r.Addr()), strings.Fields(tt.before)...)
			}
			advice := adviseDuring(t, admin, "redis://reader:pw@"+r.Addr(), func() {
				on(t, admin, "EXPIRE", "leader", "600")
				if c := dial(t, r.Addr()); tt.briefly != "" {
					on(t, c, strings.Fields(tt.briefly)...)
					on(t, c, "RESET")
				}
			})
			intro, _, hasSteps := strings.Cut(advice, "Follow these steps")
			if !hasSteps || strings.Contains(intro, "notify-keyspace-events KEgx") != tt.warns {
				t.Errorf("want a warning before the steps: %v, got %s", tt.warns, advice)
			}
		})
	}
}

func TestMastersWakeAStandbyThatWaitsForAnEvent(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3, "--notify-keyspace-events", "KEgx")
	flags := []string{"--data", startRedis(t).Addr(), "--lock-keys", "leader"}
	leader, standby := dial(t, startProxy(t, m, flags...).Addr), dial(t, startProxy(t, m, flags...).Addr)
	expect(t, leader, "+OK", "SET", "leader", "me", "NX", "EX", "600")
	on(t, standby, "PSUBSCRIBE", "__keyspace*:leader")
	expect(t, leader, ":1", "EVAL", adviseRelease, "1", "leader", "me")
	for event := ""; !strings.HasSuffix(event, `"del"]`); {
		reply, err := standby.Read()
		if err != nil {
			t.Fatal(err)
		}
		event = reply
	}
}

// TestRecipesThroughTwoProxies sends the commands of each recipe to two proxies in turn.
func TestRecipesThroughTwoProxies(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	flags := []string{"--data", startRedis(t).Addr(), "--lock-keys", "leader,idempotency:*"}
	scenes := []*scene{{proxy: startProxy(t, m, flags...)}, {proxy: startProxy(t, m, flags...)}}
	for path, section := range map[string]string{"../../docs/fencing.md": "Leader election", "../../docs/clients.md": "Idempotency keys"} {
		blocks := blocksOf(t, path)
		i := slices.IndexFunc(blocks, func(b block) bool { return b.section == section })
		if i < 0 {
			t.Fatalf("%s has no recipe under %q", path, section)
		}
		for n, commandAndReply := range slices.Collect(slices.Chunk(blocks[i].lines, 2)) {
			scenes[n%2].play(t, commandAndReply)
		}
	}
	expect(t, dial(t, flags[1]), ":0", "EXISTS", "leader", "idempotency:4711")
}
