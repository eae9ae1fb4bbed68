package exec

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/redlock/pubsub"
)

// remoteScene has one local client in BLPOP q.
type remoteScene struct {
	*blockedClients
	p *popper
}

func (s remoteScene) says(proxy string, age time.Duration) {
	s.hear(&pubsub.Message{Payload: fmt.Sprintf("%s %d list 0 q", proxy, age)})
}

func (s remoteScene) findsElement(latency time.Duration) (yields bool) {
	return s.yieldsToRemote(s.p, s.p.keys[0], latency)
}

func runRemoteScene(t *testing.T, scene func(*testing.T, remoteScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := remoteScene{newBlockedClients(pubsub.Local()), &popper{blocking: &blocking{take: "lpop", keys: [][]byte{[]byte("q")}}, wake: make(chan struct{}, 1)}}
		s.add(s.p)
		scene(t, s)
	})
}

// Each case begins with an older client on proxy a.
func TestYieldingToOtherProxies(t *testing.T) {
	for name, tt := range map[string]struct {
		then          func(remoteScene)
		yields, woken bool
	}{
		"it waits":           {func(remoteScene) { time.Sleep(2 * reannounceAfter) }, true, false},
		"it times out":       {func(s remoteScene) { s.says("a", 0) }, false, false},
		"it is served":       {func(s remoteScene) { s.findsElement(0); s.says("a", 0) }, false, true},
		"it takes nothing":   {func(s remoteScene) { s.findsElement(0); time.Sleep(remotePatience) }, false, false},
		"masters are slow":   {func(s remoteScene) { s.findsElement(remotePatience); time.Sleep(4 * remotePatience) }, true, false},
		"LPOP overtakes it":  {func(s remoteScene) { s.findsElement(0); s.foundEmpty(s.p, s.p.keys[0]); time.Sleep(time.Second) }, true, false},
		"its proxy vanishes": {func(remoteScene) { time.Sleep(announcementTTL) }, false, false},
		"a younger is next":  {func(s remoteScene) { time.Sleep(time.Second); s.says("a", time.Millisecond) }, false, false},
		"proxy b is next":    {func(s remoteScene) { s.says("b", time.Second); s.findsElement(0); time.Sleep(remotePatience) }, true, false},
		"own announcement":   {func(s remoteScene) { s.says("a", 0); s.says(s.proxy, time.Hour) }, false, false},
		"malformed message":  {func(s remoteScene) { s.hear(&pubsub.Message{Payload: "a 0"}) }, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			runRemoteScene(t, func(t *testing.T, s remoteScene) {
				s.says("a", time.Minute)
				tt.then(s)
				if yields, woken := s.findsElement(0), len(s.p.wake) > 0; yields != tt.yields || woken != tt.woken {
					t.Errorf("got yields %v and woken %v, want %v and %v", yields, woken, tt.yields, tt.woken)
				}
			})
		})
	}
}

func TestNewProxysQuestionRepeatsEveryAnnouncement(t *testing.T) {
	runRemoteScene(t, func(t *testing.T, s remoteScene) {
		many := &popper{blocking: &blocking{take: "lpop"}}
		for i := range maxAnswerBurst + 5 {
			many.keys = append(many.keys, fmt.Append(nil, i))
		}
		s.add(many)
		s.markBlocked(many)
		repeated := func() (n int) {
			for _, a := range s.announced {
				if a.at.Equal(time.Now()) {
					n++
				}
			}
			return n
		}
		time.Sleep(time.Millisecond)
		s.hear(&pubsub.Message{Payload: whoWaits})
		if got := repeated(); got != maxAnswerBurst {
			t.Errorf("got %d announcements at once, want %d", got, maxAnswerBurst)
		}
		time.Sleep(pollInterval)
		s.markBlocked(many)
		if got := repeated(); got != 5 {
			t.Errorf("got %d announcements at the next poll, want the remaining 5", got)
		}
	})
}

func TestAnnouncementsAreRepeatedAndForgotten(t *testing.T) {
	runRemoteScene(t, func(t *testing.T, s remoteScene) {
		s.says("dead", time.Minute)
		sent := map[time.Time]bool{}
		for range announcementTTL / pollInterval {
			s.markBlocked(s.p)
			sent[s.announced[s.p.queue(s.p.keys[0])].at] = true
			time.Sleep(pollInterval)
		}
		s.remove(s.p)
		s.hear(&pubsub.Message{Payload: "a 0 list 0 other"})
		if left := len(s.announced) + len(s.remote); len(sent) != 3 || left > 0 {
			t.Errorf("got %d announcements and %d remaining queues, want 3 and 0", len(sent), left)
		}
	})
}
