package pubsub

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
)

// outage disconnects a link, and holds its next connection back, as a stalled master does.
type outage struct {
	link *link
	mu   sync.Mutex // held during the outage
	conn net.Conn
}

// openWithOutages returns a bus whose links fail only when the test says so.
func openWithOutages(t *testing.T, servers ...*realredis.Server) (b *Bus, outages []*outage) {
	b = open(t, servers...)
	b.copies.window = time.Hour
	for _, l := range b.links {
		o, connect := &outage{link: l}, l.dial
		l.timeout = time.Hour
		l.dial = func(ctx context.Context) (_ net.Conn, err error) {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.conn, err = connect(ctx)
			return o.conn, err
		}
		outages = append(outages, o)
	}
	awaitLinks(t, b)
	return b, outages
}

func (o *outage) during(t *testing.T, f func()) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	_ = o.conn.Close()
	realredis.Await(t, "the lost connection", func() bool {
		o.link.bus.mu.Lock()
		defer o.link.bus.mu.Unlock()
		return !o.link.up
	})
	f()
}

// flush returns when everything that one bus has sent to any master has reached another bus.
func flush(t *testing.T, from, to *Bus) {
	t.Helper()
	awaitLinks(t, from)
	for range 2 { // a report can follow the first marker in its batch
		topic := Topic{Name: fmt.Sprint("flush", endMarkers.Add(1))}
		subscribeAll(t, to, topic)
		if _, err := publish(from, topic.Name, ""); err != nil {
			t.Fatal(err)
		}
		realredis.Await(t, "a marker from each master", func() bool {
			to.mu.Lock()
			defer to.mu.Unlock()
			marker := to.copies.byText[to.copies.hash(&Message{Topic: topic, Channel: topic.Name})]
			return len(marker) > 0 && marker[0].live == 1<<len(to.links)-1
		})
	}
}

func publishTwice(t *testing.T, b *Bus) {
	t.Helper()
	for range 2 {
		if _, err := publish(b, "jobs", "x"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBacklogOfAStalledMasterIsNotDeliveredAgain(t *testing.T) {
	t.Parallel()
	servers := runServers(t, 3)
	publisher, publisherOutages := openWithOutages(t, servers...)
	subscriber, subscriberOutages := openWithOutages(t, servers...)
	e := subscribeAll(t, subscriber, Topic{Name: "jobs"})
	publisherOutages[0].during(t, func() {
		subscriberOutages[0].during(t, func() { publishTwice(t, publisher) })
		awaitTopic(t, subscriber, Topic{Name: "jobs"})
	})
	flush(t, publisher, subscriber)
	e.hears(t, publisher, "jobs=x jobs=x")
}

func TestRepeatsArriveOnceWhileMastersMissThemInTurn(t *testing.T) {
	t.Parallel()
	servers := runServers(t, 5)
	publisher, outages := openWithOutages(t, servers...)
	subscriber, _ := openWithOutages(t, servers...)
	ears := []*ear{subscribeAll(t, subscriber, Topic{Name: "jobs"}), subscribeAll(t, subscriber, Topic{Name: "j*", Pattern: true})}
	for round, pair := range [][2]int{{0, 1}, {2, 3}, {4, 0}} {
		want := 2 * (round + 1)
		outages[pair[0]].during(t, func() {
			outages[pair[1]].during(t, func() {
				publishTwice(t, publisher)
				for _, e := range ears {
					realredis.Await(t, "the repeats", func() bool { return strings.Count(e.heard(), "x") >= want })
				}
			})
		})
		flush(t, publisher, subscriber)
		for _, e := range ears {
			if got := strings.Count(e.heard(), "x"); got != want {
				t.Fatalf("%v after an outage of masters %v: got %d messages, want %d", e.sub.topic, pair, got, want)
			}
		}
	}
}
