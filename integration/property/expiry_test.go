package property

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// expiry is a step that lets a key expire. The next step follows as soon as the proxy reports
// the key absent, so it meets the padding that the masters still keep.
const expiry mode = "expiry"

// The proxies have one master here. The copies of several end at slightly different times, which
// the simulation covers.
func TestSameRepliesAfterAKeyExpires(t *testing.T) {
	t.Parallel()
	s := newServers(t, startProxiesOn(t, startRedis(t)))
	generic := slices.DeleteFunc(s.forms("generic"), func(form string) bool { return tokens(form)[0] == "WATCH" })
	for _, tt := range []struct {
		layout layout
		main   string
	}{{lockLayouts[0], "lock"}, {mixed, "counter"}, {mixed, "hash"}} {
		g := generator{s.forms(tt.main), generic, s.forms("lock", "counter", "rename", "database")}
		t.Run(tt.layout.name+"/"+tt.main, func(t *testing.T) { rapid.Check(t, s.property(tt.layout, g.aroundExpiry)) })
	}
}

// aroundExpiry draws a sequence that fills the keys, lets the first expire and goes on.
func (g generator) aroundExpiry(t *rapid.T) (all sequence) {
	for range keyCount {
		all = append(all, step{mode: pipeline, commands: drawForm(t, g.main[0])})
	}
	all = append(all, step{mode: expiry})
	for _, s := range rapid.SliceOfN(rapid.Custom(g.step), 2, 6).Draw(t, "steps") {
		if s.mode != pipeline {
			all = append(all, s)
			continue
		}
		for _, c := range s.commands { // an acquire does not wait for the padding if others follow it
			all = append(all, step{mode: pipeline, commands: []command{c}})
		}
	}
	return all
}

// expire gives a key a millisecond on both servers, and waits until both report it absent.
func (r *run) expire(key string) {
	for _, c := range []*client{r.redis, r.proxy} {
		if c.do("PEXPIRE", key, "1").failed() { // too slow on a busy machine, so the outcome is unknown
			c.pipeline([][]string{{"SET", key, "a"}, {"DEL", key}})
		}
		time.Sleep(2 * time.Millisecond) // the TTL and its last millisecond
		for began := time.Now(); c.do("EXISTS", key).text != "0"; {
			if time.Since(began) > time.Minute {
				r.t.Fatalf("%s does not expire", key)
			}
		}
	}
	r.logf("%s has expired", key)
}
