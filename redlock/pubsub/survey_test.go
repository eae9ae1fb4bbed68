package pubsub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/seats"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
)

func openSingle(t *testing.T, servers ...*realredis.Server) *Bus {
	connect := func(ctx context.Context) (net.Conn, error) { return enter(ctx, &dial.Addr{Address: servers[0].Addr}) }
	b := OpenSingle("backend", connect, testenv.HangTimeout, slog.Default())
	t.Cleanup(b.Close)
	return b
}

func wantSubscribers(t *testing.T, b *Bus, want int) {
	t.Helper()
	if got, err := b.Subscribers([]string{"other", "jobs"}, false); err != nil || got["jobs"] != int64(want) || got["other"] != 0 {
		t.Errorf("got %v, %v, want %d for jobs", got, err, want)
	}
}

func TestAnyNumberOfSubscribersIsCounted(t *testing.T) {
	t.Parallel()
	for _, openBus := range []func(*testing.T, ...*realredis.Server) *Bus{open, openSingle} {
		server := realredis.Run(t)
		a, b := openBus(t, server), openBus(t, server)
		realredis.Dial(t, server.Addr, 2).Do([]string{"SUBSCRIBE", "jobs"})
		subscribeTo(b, "jobs").SetSubscribers(2)
		wantSubscribers(t, b, 3)
		s := subscribeTo(a, "jobs")
		for _, n := range []int{1, 2, 7, 8, 9, 300, 1<<20 - 1, 3} {
			s.SetSubscribers(n)
			wantSubscribers(t, a, n+3)
			if got, err := publish(b, "jobs", "x"); got != int64(n+3) {
				t.Errorf("PUBLISH: got %d, %v, want %d", got, err, n+3)
			}
		}
		if got, err := b.Channels("", false); !slices.Equal(got, []string{"jobs"}) {
			t.Errorf("got channels %q, %v, want only jobs", got, err)
		}
		s.Close()
		wantSubscribers(t, a, 3)
	}
}

func TestSubscribersAreCountedThroughRestartsOfTwoInFive(t *testing.T) {
	t.Parallel()
	servers := runServers(t, 5)
	a, b := open(t, servers...), open(t, servers...)
	subscribeAll(t, a, Topic{Name: "jobs"}).sub.SetSubscribers(3)
	wantSubscribers(t, a, 3)
	for _, pair := range [][2]int{{0, 1}, {2, 3}, {4, 0}} {
		servers[pair[0]].Kill()
		servers[pair[1]].Kill()
		wantSubscribers(t, b, 3)
		awaitSettled(t, a, 2)
		awaitSettled(t, b, 2)
		servers[pair[0]].Start()
		servers[pair[1]].Start()
		awaitSettled(t, a, 0)
		awaitSettled(t, b, 0)
	}
	for _, s := range servers[:3] {
		s.Kill()
	}
	if got, err := a.Subscribers([]string{"jobs"}, false); err == nil {
		t.Errorf("got %v without a quorum, want an error", got)
	}
}

func TestSurveyFollowsOwnChangesAndWaitsToBreakATie(t *testing.T) {
	played(t, 3, func(t *testing.T, b *Bus) {
		result := make(chan []string)
		go func() {
			names, _ := b.Channels("", false)
			result <- names
		}()
		if synctest.Wait(); len(b.links[0].take("")) > 0 {
			t.Error("a master was asked before a quorum had this proxy's changes")
		}
		answerBatch(t, b.links[0])
		answerBatch(t, b.links[1])
		for i, names := range [][]string{{"jobs", "stale"}, {"jobs"}, {"jobs"}} {
			synctest.Wait()
			for _, r := range b.links[i].take("") {
				r.answered(b.links[i], string(dial.AppendCommand(nil, names...)))
			}
		}
		if got := <-result; !slices.Equal(got, []string{"jobs"}) {
			t.Errorf("got %q, want only jobs", got)
		}
	})
}

func TestServerThatForbidsSeatsIsAskedOnceAndDoesNotCount(t *testing.T) {
	t.Parallel()
	server := realredis.Run(t)
	server.Must("ACL SETUSER default resetchannels &jobs")
	b := openSingle(t, server)
	e := subscribe(t, b, Topic{Name: "jobs"})
	server.Must("ACL LOG RESET")
	e.sub.SetSubscribers(5)
	if got, err := b.Subscribers([]string{"jobs"}, false); !errors.Is(err, seats.ErrDenied) {
		t.Errorf("got %v, %v, want ErrDenied", got, err)
	}
	e.hears(t, b, "")
	if got := server.Must("ACL LOG"); got != "*0" {
		t.Errorf("ACL LOG: got %s, want no entry", got)
	}
}

func TestLargeSurveysCostNoConnection(t *testing.T) {
	server := realredis.Run(t)
	b := openSingle(t, server)
	b.OnTopicGap(func(func(Topic) bool) { t.Error("the connection was lost") })
	subscribe(t, b, Topic{Name: "jobs"})
	var burst sync.WaitGroup
	for range maxUnpublished + 500 {
		burst.Go(func() { wantSubscribers(t, b, 1) })
	}
	burst.Wait()
	if got, err := b.Subscribers(append(make([]string, 1000), "jobs"), false); got["jobs"] != 1 {
		t.Errorf("many channels: got %v, %v, want 1 for jobs", got, err)
	}

	long, direct := strings.Repeat("x", 1<<20), realredis.Dial(t, server.Addr, 2)
	if _, err := b.Subscribers([]string{long}, false); !errors.Is(err, seats.ErrTooLarge) {
		t.Errorf("a long name: got %v, want ErrTooLarge", err)
	}
	for i := range 16 {
		direct.Do([]string{"SUBSCRIBE", fmt.Sprint(i, long)})
	}
	if _, err := b.Channels("*", false); !errors.Is(err, seats.ErrTooLarge) {
		t.Errorf("a long listing: got %v, want ErrTooLarge", err)
	}
	if got, err := b.Channels("j[a-z]bs", false); len(got) != 1 {
		t.Errorf("a listing by prefix: got %d channels, %v, want 1", len(got), err)
	}
}

func TestServerWithTooManyChannelsListsNone(t *testing.T) {
	t.Parallel()
	server := realredis.Run(t)
	command := []string{"SUBSCRIBE"}
	for i := range 50_001 {
		command = append(command, fmt.Sprint(i))
	}
	realredis.Dial(t, server.Addr, 2).Do(command)
	if got, err := openSingle(t, server).Channels("1*", false); !errors.Is(err, seats.ErrTooLarge) {
		t.Errorf("got %d channels, %v, want ErrTooLarge", len(got), err)
	}
}
