package pubsub

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/seats"
	"redlock-proxy/internal/testenv"
)

const (
	oom    = "OOM command not allowed when used memory > 'maxmemory'."
	noperm = "NOPERM No permissions to access a channel"
	busy   = "BUSY Redis is busy running a script."
)

// player plays a master, and keeps its subscriptions.
type player struct {
	*link
	has     map[Topic]bool
	refuses func(question) (reply string)
}

func players(b *Bus) (all []*player) {
	for _, l := range b.links {
		all = append(all, &player{link: l, has: map[Topic]bool{}, refuses: nothing})
	}
	return all
}

func nothing(question) string { return "" }

func whenFull(q question) string {
	if strings.HasSuffix(q.command, "unsubscribe") {
		return ""
	}
	return oom
}

// serve answers until no question is left, and returns their number.
func serve(t *testing.T, masters ...*player) (n int) {
	t.Helper()
	for _, p := range masters {
		for _, _ = p.look(false); len(p.asked) > 0; _, _ = p.look(false) {
			if n++; n > 1000 {
				t.Fatal("the link asks without a pause")
			}
			if err := p.heard(p.reply(p.asked[0])); err != nil {
				t.Fatal(err)
			}
		}
	}
	return n
}

func (p *player) reply(q question) dial.Reply {
	switch text := p.refuses(q); {
	case q.command == "ping":
		return dial.Reply{Kind: '+', Text: "PONG"}
	case text != "":
		return dial.Reply{Kind: '-', Text: text}
	case strings.HasSuffix(q.command, "unsubscribe"):
		delete(p.has, q.topic)
	default:
		p.has[q.topic] = true
	}
	reply, _ := dial.Cut(string(dial.AppendCommand(nil, q.command, q.topic.Name, "1")))
	return reply
}

func (p *player) reconnect() {
	p.lost("test")
	clear(p.has)
	p.opened()
}

// expectInSync checks that the master has exactly the bus's topics, seats and presence.
func (p *player) expectInSync(t *testing.T) {
	t.Helper()
	b := p.bus
	want := map[Topic]bool{b.presenceTopic(): true}
	for topic, s := range b.topics {
		want[topic] = true
		for _, name := range b.presence.Names(s.key, b.presence.For(s.subscribers)) {
			want[Topic{Name: name}] = true
		}
	}
	if !maps.Equal(p.has, want) || b.Refusals() != nil || p.seatless != "" {
		t.Fatalf("the master has %v, want %v; refusals: %q, %q", p.has, want, b.Refusals(), p.seatless)
	}
}

func settlement(s *Subscription) <-chan string {
	refusal := make(chan string, 1)
	s.WhenSettled(func(reply string) { refusal <- reply })
	return refusal
}

// watchTopics returns a function that lists those of some channels that had a gap since its last call.
func watchTopics(b *Bus, channels ...string) (gaps func() string) {
	var affected []string
	b.OnTopicGap(func(affects func(Topic) bool) {
		affected = append(affected, slices.DeleteFunc(slices.Clone(channels), func(name string) bool { return !affects(Topic{Name: name}) })...)
	})
	return func() string {
		defer func() { affected = nil }()
		return strings.Join(affected, " ")
	}
}

func TestSubscriptionIsRefusedOnlyWithoutAQuorum(t *testing.T) {
	played(t, 3, func(t *testing.T, b *Bus) {
		m := players(b)
		m[0].refuses = whenFull
		first := settlement(subscribeTo(b, "first"))
		if serve(t, m...); <-first != "" {
			t.Error("one master of three has refused a subscription")
		}
		m[1].refuses = whenFull
		s := subscribeTo(b, "second")
		second := settlement(s)
		if serve(t, m...); !strings.HasPrefix(<-second, oom) {
			t.Error("a subscription on one master of three was confirmed")
		}
		m[1].refuses = nothing
		s.SetSubscribers(2)
		third := settlement(s)
		if serve(t, m...); <-third != "" {
			t.Error("a subscriber got an earlier refusal, although a quorum has room")
		}
	})
}

func TestSubscriberWithoutASeatIsRefused(t *testing.T) {
	played(t, 1, func(t *testing.T, b *Bus) {
		m, s, gaps := players(b)[0], subscribeTo(b, "jobs"), watchTopics(b, "jobs")
		serve(t, m)
		m.refuses = whenFull
		s.SetSubscribers(2)
		second := settlement(s)
		if serve(t, m); !strings.HasPrefix(<-second, oom) {
			t.Error("a subscriber that nobody counts was confirmed")
		}
		s.SetSubscribers(1)
		serve(t, m)
		m.refuses = nothing
		time.Sleep(2 * retryPause)
		serve(t, m)
		if m.expectInSync(t); gaps() != "" {
			t.Error("the first subscriber had a gap")
		}
	})
}

func TestRefusalsAreShownUntilTheMasterHasRoom(t *testing.T) {
	played(t, 1, func(t *testing.T, b *Bus) {
		m := players(b)[0]
		serve(t, m)
		m.refuses = whenFull
		s := subscribeTo(b, "jobs")
		serve(t, m)
		s.Close()
		for range 3 {
			if serve(t, m); len(b.Refusals()) != 1 {
				t.Fatalf("got the refusals %q, want one", b.Refusals())
			}
			time.Sleep(2 * retryPause)
		}
		m.refuses = nothing
		serve(t, m)
		m.expectInSync(t)
	})
}

func TestGapAffectsOnlyTheTopicsThatAQuorumLacks(t *testing.T) {
	played(t, 3, func(t *testing.T, b *Bus) {
		m, gaps := players(b), watchTopics(b, "old", "new")
		subscribeTo(b, "old")
		serve(t, m...)
		m[0].refuses = whenFull
		subscribeTo(b, "new")
		for _, step := range []struct {
			name, want string
			do         func()
		}{
			{"one master refuses", "", func() {}},
			{"another one is lost", "new", func() { m[1].lost("test") }},
			{"it is back", "new", m[1].opened},
			{"it reconnects while full", "new", func() { m[1].refuses = whenFull; m[1].reconnect() }},
			{"both refuse again", "", func() { time.Sleep(2 * retryPause) }},
			{"one has room", "new", func() { m[0].refuses = nothing; time.Sleep(2 * retryPause) }},
		} {
			step.do()
			serve(t, m...)
			if got := gaps(); got != step.want {
				t.Fatalf("%s: got gaps of %q, want %q", step.name, got, step.want)
			}
		}
	})
}

// The second master's connection was dead already while the first one refused.
func TestRefusalThatOverlapsAnUnnoticedLossIsAGap(t *testing.T) {
	played(t, 3, func(t *testing.T, b *Bus) {
		m, gaps := players(b), watchTopics(b, "jobs")
		m[0].refuses = whenFull
		subscribeTo(b, "jobs")
		serve(t, m...)
		m[0].refuses = nothing
		time.Sleep(2 * retryPause)
		serve(t, m[0])
		if m[1].lost("test"); gaps() != "jobs" {
			t.Error("no gap was reported")
		}
	})
}

func TestDenialsAreRetriedSlowly(t *testing.T) {
	for name, denies := range map[string]func(question) bool{
		"all":         func(question) bool { return true },
		"seats":       func(q question) bool { return strings.HasPrefix(q.topic.Name, seats.Prefix) },
		"unsubscribe": func(q question) bool { return q.command == "unsubscribe" },
	} {
		t.Run(name, func(t *testing.T) {
			played(t, 1, func(t *testing.T, b *Bus) {
				m := players(b)[0]
				m.refuses = func(q question) string { return map[bool]string{true: noperm}[denies(q)] }
				subscribeTo(b, "stays").SetSubscribers(5)
				leaves := subscribeTo(b, "leaves")
				serve(t, m)
				leaves.Close()
				serve(t, m)
				m.refuses = nothing
				if time.Sleep(deniedPause - time.Second); serve(t, m) > 0 {
					t.Error("a denial was retried early")
				}
				time.Sleep(2 * time.Second)
				serve(t, m)
				m.expectInSync(t)
			})
		})
	}
}

func TestHoveringMasterEndsInSync(t *testing.T) {
	random := testenv.Rand(t)
	for range 100 {
		played(t, 1, func(t *testing.T, b *Bus) {
			m := players(b)[0]
			m.refuses = func(q question) string { return []string{"", "", whenFull(q), busy}[random.IntN(4)] }
			for range 50 {
				name := string(rune('a' + random.IntN(3)))
				switch s := b.topics[Topic{Name: name}]; {
				case s == nil:
					subscribeTo(b, name)
				case random.IntN(4) == 0:
					s.Close()
				default:
					s.SetSubscribers(1 + random.IntN(20))
				}
				if time.Sleep(retryPause / 4); random.IntN(2) == 0 {
					serve(t, m)
				}
			}
			m.refuses = nothing
			time.Sleep(2 * retryPause)
			serve(t, m)
			m.expectInSync(t)
		})
	}
}

func TestRefusedCarrierIsAGapOfItsShardChannel(t *testing.T) {
	played(t, 1, func(t *testing.T, b *Bus) {
		m, room, gap := players(b)[0], Topic{Name: "room", Shard: true}, false
		serve(t, m)
		b.OnTopicGap(func(affects func(Topic) bool) { gap = gap || affects(room) && !affects(Topic{Name: "room"}) })
		m.refuses = whenFull
		b.Subscribe(room, func(*Message) {})
		if serve(t, m); !gap {
			t.Error("the shard channel had no gap of its own")
		}
	})
}
