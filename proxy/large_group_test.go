package proxy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/finding"
)

// wantLargeGroup checks the part of the status that names a large group. Empty means no finding.
func wantLargeGroup(t *testing.T, s *Server, want string) {
	t.Helper()
	v := s.journal.Verdict()
	if step := v.Summary().Step; v.Has(finding.LargeGroup) != (want != "") || !strings.Contains(step, want) {
		t.Errorf("got %q, want the large group %q", step, want)
	}
}

func TestLargeGroupIsAFinding(t *testing.T) {
	fill := func(c *keeper, key string, kib int) { // an inline command has at most 64 KiB
		c.say(fmt.Sprintf(`EVAL "return redis.call('hset',KEYS[1],'f',string.rep('x',ARGV[1]))" 1 %s %d`, key, kib<<10), ":1")
	}
	for name, story := range map[string]func(t *testing.T, s *Server, c *keeper){
		"shrinks": func(t *testing.T, s *Server, c *keeper) {
			c.say("DEL {jobs}b", ":1")
			wantLargeGroup(t, s, "")
		},
		"expires": func(t *testing.T, s *Server, c *keeper) {
			c.say("EXPIRE {jobs}a 2", ":1")
			c.say("EXPIRE {jobs}b 2", ":1")
			wantLargeGroup(t, s, `"jobs"`)
			time.Sleep(3 * time.Second)
			wantLargeGroup(t, s, "")
		},
		"is no longer used here": func(t *testing.T, s *Server, _ *keeper) {
			time.Sleep(59 * time.Second)
			wantLargeGroup(t, s, `"jobs"`)
			time.Sleep(2 * time.Second)
			wantLargeGroup(t, s, "")
			c := newKeeper(t, s)
			c.say("HLEN {jobs}a", ":1")
			wantLargeGroup(t, s, `"jobs"`)
		},
		"is outgrown": func(t *testing.T, s *Server, c *keeper) {
			fill(c, "{less}a", 70)
			wantLargeGroup(t, s, `"jobs"`)
			fill(c, "{more}a", 90)
			wantLargeGroup(t, s, `"more"`)
			c.say("DEL {more}a", ":1")
			c.say("HLEN {less}a", ":1")
			wantLargeGroup(t, s, `"less"`)
		},
		"has a namesake in another database": func(t *testing.T, s *Server, c *keeper) {
			c.say("SELECT 1", "+OK")
			fill(c, "{jobs}a", 1)
			wantLargeGroup(t, s, `"jobs" in database 0`)
			fill(c, "{jobs}b", 90)
			wantLargeGroup(t, s, `"jobs" in database 1`)
		},
		"has only plain locks": func(t *testing.T, s *Server, c *keeper) {
			c.say("DEL {jobs}a {jobs}b", ":2")
			for _, key := range []string{"{plain}a", "{plain}b"} {
				c.say("SET "+key+" old PX 9000", "+OK")
				c.say("SET "+key+" "+strings.Repeat("x", 40<<10)+" PX 9000", "+OK")
			}
			wantLargeGroup(t, s, `"plain"`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			keepStory(t, func(t *testing.T, s *Server) {
				c := newKeeper(t, s)
				fill(c, "{jobs}a", 40)
				wantLargeGroup(t, s, "")
				fill(c, "{jobs}b", 40)
				wantLargeGroup(t, s, `"jobs" in database 0, with 80 KiB. Drop the hash tag`)
				story(t, s, c)
			})
		})
	}
}

func TestLargeGroupOfUnlockMarkersNamesTheUpgrade(t *testing.T) {
	const fill = "for i=1,ARGV[2] do redis.call('set',ARGV[1]..'{job}:'..i,string.rep('x',ARGV[3]),'PX',600000) end return redis.call('hset',KEYS[1],'f',1)"
	for want, counts := range map[string]struct{ markers, others int }{
		"800 of its keys are unlock markers. Upgrade Redisson to 4.3.0": {800, 0},
		"Drop the hash tag": {120, 500},
	} {
		s, addr := serveEmbeddedWith(t, Config{})
		dial(t, addr).exchange(evalOf(fill, fmt.Sprintf("1 job redisson_unlock_latch: %d 32", counts.markers)), ":1",
			evalOf(fill, fmt.Sprintf("1 job other: %d 64", counts.others)), ":0")
		wantLargeGroup(t, s, want)
	}
}
