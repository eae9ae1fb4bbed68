package inquiry

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/pubsub"
)

type note struct {
	ID       string
	Question bool
}

func (n note) Header() (id string, isQuestion bool) { return n.ID, n.Question }

// join returns when the channel's subscription is in force, or refused.
func join(t *testing.T, master *realredis.Server) *Channel[note] {
	start := time.Now()
	bus := pubsub.Open([]dial.Addr{{Address: master.Addr}}, time.Second, func() time.Duration { return time.Since(start) }, slog.New(slog.DiscardHandler))
	t.Cleanup(bus.Close)
	c := Open(bus, "redlock-proxy:notes", func(question note) note { return note{ID: question.ID} })
	<-c.ready
	return c
}

func TestAnUnsubscribedProxyDoesNotTakeAnotherForItself(t *testing.T) {
	master := realredis.Run(t)
	join(t, master)
	master.Must("ACL SETUSER default -ssubscribe")
	if answers, complete, _ := join(t, master).Ask(note{"id", true}, 100*time.Millisecond); complete {
		t.Errorf("got %d answers as those of all proxies, although one other is subscribed", len(answers))
	}
}

func TestAskReturnsTheAnswersOfTheOthers(t *testing.T) {
	master := realredis.Run(t)
	join(t, master)
	join(t, master)
	if answers, complete, err := join(t, master).Ask(note{"id", true}, time.Hour); len(answers) != 2 || !complete {
		t.Errorf("got %v, complete %v, %v; want two answers", answers, complete, err)
	}
}

func TestAskEndsWithTheBus(t *testing.T) {
	master := realredis.Run(t)
	join(t, master)
	master.Must("ACL SETUSER default -ssubscribe")
	c := join(t, master)
	ended := make(chan bool, 1)
	go func() {
		_, complete, _ := c.Ask(note{"id", true}, time.Hour)
		ended <- complete
	}()
	conn := realredis.Dial(t, master.Addr, 2)
	realredis.Await(t, "the other proxy answers", func() bool {
		return strings.Contains(conn.Do([]string{"INFO", "commandstats"})[0], "cmdstat_spublish:calls=2,")
	})
	if c.bus.Close(); <-ended {
		t.Error("the answer cannot have arrived")
	}
}
