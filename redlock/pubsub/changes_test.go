package pubsub

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/dial"
)

// played runs a test in virtual time, on a connected bus whose masters the test plays.
func played(t *testing.T, masters int, test func(*testing.T, *Bus)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		b := Open(make([]dial.Addr, masters), time.Second, func() time.Duration { return time.Since(began) }, slog.Default())
		b.first.Do(func() {})
		defer b.Close()
		for _, l := range b.links {
			l.opened()
		}
		test(t, b)
	})
}

// answerBatch answers a link's next batch of changes, and returns its commands.
func answerBatch(t *testing.T, l *link) string {
	t.Helper()
	var commands []string
	_, _ = l.look(false)
	for _, q := range l.asked {
		reply, _ := dial.Cut(string(dial.AppendCommand(nil, q.command, q.topic.Name, "1")))
		if q.probe {
			reply = dial.Reply{Kind: '+', Text: "PONG"}
		}
		if err := l.heard(reply); err != nil {
			t.Fatal(err)
		}
		commands = append(commands, q.command)
	}
	return strings.Join(commands, " ")
}

func watchReady(s *Subscription) (isReady func() bool) {
	calls := make(chan struct{}, 2)
	s.WhenReady(func() { calls <- struct{}{} })
	return func() bool {
		synctest.Wait()
		return len(calls) == 1
	}
}

func subscribeTo(b *Bus, channel string) *Subscription {
	return b.Subscribe(Topic{Name: channel}, func(*Message) {})
}

func TestEachSubscriberWaitsForAQuorumButNotForLaterOnes(t *testing.T) {
	played(t, 3, func(t *testing.T, b *Bus) {
		s := subscribeTo(b, "jobs")
		first := watchReady(s)
		answerBatch(t, b.links[0])
		s.SetSubscribers(2)
		second := watchReady(s)
		if answerBatch(t, b.links[1]); !first() || second() {
			t.Fatalf("one master has both subscribers: ready are %v and %v, want only the first", first(), second())
		}
		if answerBatch(t, b.links[0]); !second() {
			t.Error("the second subscriber is not ready on a quorum")
		}
	})
}

func TestNewSeatsAreTakenBeforeOldOnesAreLeft(t *testing.T) {
	played(t, 1, func(t *testing.T, b *Bus) {
		s := subscribeTo(b, "jobs")
		s.SetSubscribers(3)
		answerBatch(t, b.links[0])
		s.SetSubscribers(4)
		if got, want := answerBatch(t, b.links[0]), "subscribe unsubscribe unsubscribe"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestPresenceFollowsAllSeatsAndPrecedesReadiness(t *testing.T) {
	played(t, 1, func(t *testing.T, b *Bus) {
		isReady := watchReady(subscribeTo(b, "jobs"))
		for i := range maxChanges {
			subscribeTo(b, fmt.Sprint(i))
		}
		if strings.Contains(answerBatch(t, b.links[0]), "ssubscribe") || isReady() {
			t.Fatal("present or ready before the master has all seats")
		}
		if got, want := answerBatch(t, b.links[0]), "subscribe subscribe ssubscribe ping"; got != want || !isReady() {
			t.Errorf("got %s and ready %v, want %s and true", got, isReady(), want)
		}
	})
}

// Examining every waiter for each answer would make a burst of subscriptions quadratic.
func TestReleaseStopsAtTheFirstUnsettledWaiter(t *testing.T) {
	played(t, 1, func(t *testing.T, b *Bus) {
		older, newer := subscribeTo(b, "older"), subscribeTo(b, "newer")
		watchReady(newer)
		isReady := watchReady(older)
		b.links[0].synced = older.version
		if b.release(); isReady() {
			t.Error("the second waiter was examined")
		}
	})
}

func TestOnePauseDoesNotEndTheWaitForAQuorum(t *testing.T) {
	played(t, 3, func(t *testing.T, b *Bus) {
		isReady := watchReady(subscribeTo(b, "jobs"))
		if b.waiting[0].timer.Reset(0); isReady() { // after a pause, every timer is due
			t.Fatal("ready without a quorum")
		}
		if time.Sleep(readyTimeout); !isReady() {
			t.Error("not ready after the timeout")
		}
	})
}

func TestBurstOfSubscriptionsWaitsWhileTheMastersMakeProgress(t *testing.T) {
	played(t, 1, func(t *testing.T, b *Bus) {
		answerBatch(t, b.links[0])
		for i := range 3 * maxChanges {
			watchReady(subscribeTo(b, fmt.Sprint(i)))
		}
		isReady := watchReady(subscribeTo(b, "last"))
		for range 4 {
			if time.Sleep(readyTimeout * 2 / 5); isReady() {
				t.Fatal("ready before the master has the subscription")
			}
			answerBatch(t, b.links[0])
		}
		if !isReady() {
			t.Error("not ready after the last batch")
		}
	})
}
