package masters

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/dial"
)

func TestArrivingRepliesKeepAConnectionOpen(t *testing.T) {
	for repliesFor, want := range map[time.Duration]time.Duration{
		2 * time.Second: 2*time.Second + dial.AnswerTimeout,
		time.Hour:       longestLag + watchPeriod,
	} {
		synctest.Test(t, func(t *testing.T) {
			u, conn := idleUpstream()
			socket, master := net.Pipe()
			conn.replies.Conn, conn.Conn.Conn, conn.gone = socket, &conn.replies, make(chan struct{})
			go func() { _, _ = conn.Receive(1000) }() // ends with the connection
			u.worker.onlyFlight()
			start := time.Now()
			for time.Sleep(watchPeriod); conn.why == ""; u.look(conn, 0) {
				if time.Since(start) < repliesFor {
					if _, err := master.Write([]byte("+OK\r\n")); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(watchPeriod)
			}
			if got := time.Since(start); got != want {
				t.Errorf("with replies for %v: closed after %v, want %v", repliesFor, got, want)
			}
		})
	}
}

func TestOverdueBatchDoesNotHoldUpTheNext(t *testing.T) {
	var w window
	for now := time.Duration(0); now < time.Second; now += time.Millisecond {
		if _, full := w.wait(now, 0); !full {
			w.add(now, 0)
		}
	}
	if want := (maxOverdue - 1) * overdue; w.count != maxOverdue || w.latest() != want {
		t.Errorf("sent %d batches by %v, want %d by %v", w.count, w.latest(), maxOverdue, want)
	}
}

func TestExchangeWaitsWhileEarlierRequestsAreAnswered(t *testing.T) {
	const ahead, ending = 4, "*2\r\n$1\r\n1\r\n$1\r\n0\r\n$-1\r\n"
	for answered := range ahead + 2 {
		synctest.Test(t, func(t *testing.T) {
			socket, master := net.Pipe()
			conn := &masterConn{facts: &facts{}, Conn: dial.Conn{Conn: socket}, gone: make(chan struct{})}
			defer conn.lose(closedReason)
			for range ahead {
				conn.pending.push(request{done: func(string, suffix, error) {}})
			}
			go conn.readReplies()
			var serving sync.WaitGroup
			defer serving.Wait()
			serving.Go(func() {
				_, _ = master.Read(make([]byte, 1))
				for range answered {
					time.Sleep(900 * time.Millisecond)
					_, _ = master.Write([]byte(ending)) // the exchange reports a failure
				}
			})
			if _, _, err := conn.exchange(nil, 0, false); (err == nil) != (answered > ahead) {
				t.Errorf("with %d of %d requests answered: got error %v", answered, ahead+1, err)
			}
		})
	}
}
