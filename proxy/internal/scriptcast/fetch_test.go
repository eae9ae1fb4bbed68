package scriptcast

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/inquiry"
)

// newProxy returns a Caster that may not be subscribed yet.
func newProxy(t *testing.T, master *realredis.Server) (*Caster, *fakeCache) {
	cache := new(fakeCache)
	return New(t.Context(), openBus(t, master), time.Hour, cache.caches()), cache
}

// joinFake subscribes a proxy that gives its own answers on the catalog channel.
func joinFake(t *testing.T, master *realredis.Server, answer func(catalogMessage) catalogMessage) {
	t.Helper()
	awaitSubscriber(t, master, func() { inquiry.Open(openBus(t, master), catalogChannel, answer) })
}

func TestAHungProxyDoesNotDelayTheScriptsOfAnother(t *testing.T) {
	master := realredis.Run(t)
	joinFake(t, master, func(catalogMessage) catalogMessage { <-t.Context().Done(); return catalogMessage{} })
	join(t, master, time.Hour, func([]byte) {}).Load([]byte("script"))()
	c, cache := newProxy(t, master)
	c.Fetch()
	if c.Await(func() bool { return cache.has("script") }); !cache.has("script") || !c.Starting() {
		t.Errorf("got %q, want the script while the list of the hung proxy is awaited", cache.all())
	}
}

func TestACallWaitsForTheLastPage(t *testing.T) {
	master := realredis.Run(t)
	owner := newCatalog(new(fakeCache).caches())
	const pages = 3
	for i := range pages {
		owner.load(fmt.Append(nil, i, strings.Repeat(" ", MaxScript/2)))
	}
	asked, proceed := make(chan struct{}), make(chan struct{})
	joinFake(t, master, func(m catalogMessage) catalogMessage {
		if m.Request == pageRequest {
			asked <- struct{}{}
			<-proceed
		}
		return catalogMessage{ID: m.ID, From: "owner", Listed: owner.list(), Scripts: owner.page(m.Wanted)}
	})
	c, cache := newProxy(t, master)
	c.Fetch()
	arrived := make(chan int, 1)
	go func() {
		c.Await(func() bool { return false })
		arrived <- len(cache.all())
	}()
	for range pages {
		<-asked
		proceed <- struct{}{}
	}
	if got := <-arrived; got != pages {
		t.Errorf("the wait ended with %d of %d scripts", got, pages)
	}
}

func TestScriptsThatAreLoadedWhileAProxyStartsReachIt(t *testing.T) {
	master := realredis.Run(t)
	loader := join(t, master, time.Hour, func([]byte) {})
	loading, stop := context.WithCancel(t.Context())
	loaded := make(chan int)
	go func() {
		n := 0
		for ; n < maxScripts && loading.Err() == nil; n++ {
			loader.Load(fmt.Append(nil, n))()
		}
		loaded <- n
	}()
	c, cache := newProxy(t, master)
	c.Fetch()
	c.Await(func() bool { return false })
	stop()
	if want := <-loaded; len(cache.all()) != want {
		t.Errorf("got %d scripts, want %d", len(cache.all()), want)
	}
}

func TestAScriptThatCouldNotBeSentFollowsLater(t *testing.T) {
	master := realredis.Run(t)
	var other fakeCache
	join(t, master, time.Hour, other.caches().Load)
	sender := join(t, master, time.Hour, func([]byte) {})
	master.Must("ACL SETUSER default -spublish")
	sender.Load([]byte("script"))()
	master.Must("ACL SETUSER default +spublish")
	realredis.Await(t, "the other proxy has the script", func() bool { return other.has("script") })
}

func TestAPeerCannotProlongAFetch(t *testing.T) {
	for name, page := range map[string][]script{"empty page": nil, "long page": make([]script, 2), "missing script": make([]script, 1)} {
		t.Run(name, func(t *testing.T) {
			master := realredis.Run(t)
			joinFake(t, master, func(m catalogMessage) catalogMessage {
				return catalogMessage{ID: m.ID, From: "peer", Listed: map[string]stamp{descriptor.SHA(nil): 1}, Scripts: page}
			})
			c, cache := newProxy(t, master)
			c.Fetch()
			if c.Await(func() bool { return false }); len(cache.all()) > 0 {
				t.Errorf("got the scripts %q", cache.all())
			}
		})
	}
}

// The proxy that had the scripts may have died after its last page.
func TestAListHasTheWholePageThatIsBeingTaken(t *testing.T) {
	master := realredis.Run(t)
	owner := join(t, master, time.Hour, func([]byte) {})
	const scripts = maxPage
	for i := range scripts {
		owner.Load(fmt.Append(nil, i))()
	}
	taking := make(chan struct{}, scripts)
	c := join(t, master, time.Hour, func([]byte) {
		taking <- struct{}{}
		time.Sleep(time.Millisecond) // as the analysis of a script takes time
	})
	c.Fetch()
	<-taking
	if got := len(c.catalog.list()); got != scripts {
		t.Errorf("got %d scripts, want %d", got, scripts)
	}
}

func TestNoCallWaitsForTheFetchAfterAnUnconfirmedMessage(t *testing.T) {
	for name, send := range map[string]func(*Caster){
		"SCRIPT LOAD":  func(c *Caster) { c.Load([]byte("script"))() },
		"SCRIPT FLUSH": func(c *Caster) { c.Flush()() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			master := realredis.Run(t)
			c := join(t, master, 300*time.Millisecond, func([]byte) {})
			waitsDuringFetch := make(chan bool, maxInFlight)
			awaitSubscriber(t, master, func() { // a dead proxy, whose subscriptions remain
				bus := openBus(t, master)
				inquiry.Open(bus, channel, func(message) message { return message{} })
				inquiry.Open(bus, catalogChannel, func(m catalogMessage) catalogMessage {
					if m.Request == listRequest {
						waitsDuringFetch <- c.Starting()
					}
					return catalogMessage{} // answers no question
				})
			})
			send(c)
			if <-waitsDuringFetch {
				t.Error("the call of an unknown script waits for a proxy that has just been silent")
			}
		})
	}
}
