package data

import (
	"net"
	"testing"
)

// TestWhatIsAnsweredIsForgotten though something is always under way.
func TestWhatIsAnsweredIsForgotten(t *testing.T) {
	c := &Conn{}
	c.Send(nil, nil, nil)
	for range 100_000 {
		c.Send(nil, nil, nil)
		c.hand([]byte("+OK\r\n"), true)
	}
	if n := cap(c.waiting); n > 16 {
		t.Errorf("there is room for %d receivers", n)
	}
}

// TestWhatCameLastIsHandedOut though something behind it ends the connection.
func TestWhatCameLastIsHandedOut(t *testing.T) {
	for _, behind := range []string{"+nobody asked\r\n", "nonsense"} {
		near, far := net.Pipe()
		c, client := &Conn{conn: near}, served(make(chan struct{}, 1))
		c.Send(nil, client, &answer{to: make(chan string, 1)})
		go far.Write([]byte("+OK\r\n" + behind))
		c.read()
		if len(client) != 1 {
			t.Errorf("%q: the reply in front of it is kept", behind)
		}
		near.Close()
	}
}

// TestWhatIsNotTakenIsNotKeptForEver: clients may come and go while a server hangs.
func TestWhatIsNotTakenIsNotKeptForEver(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	c := &Conn{conn: near, shared: true}
	c.Send([]byte("PING\r\n"), nil, nil)
	go c.Flush()
	far.Read(make([]byte, 1)) // and no more
	command, kept := make([]byte, fullBuffer/2), 0
	for c.Send(command, nil, nil) {
		if kept += len(command); kept > 2*mostUnsent {
			t.Fatal("it takes everything")
		}
	}
	if kept < mostUnsent {
		t.Errorf("it takes %d bytes", kept)
	}
}

// TestRepliesInARowAreOne, in whatever pieces they come, and without messages between them.
func TestRepliesInARowAreOne(t *testing.T) {
	const first, second, all = "+OK\r\n$3\r\nabc\r\n*1\r\n:1\r\n", "+b\r\n", ">1\r\n+x\r\n+OK\r\n>1\r\n+x\r\n$3\r\nabc\r\n*1\r\n:1\r\n+b\r\n"
	for size := 1; size <= len(all); size++ {
		near, far := net.Pipe()
		c, a, b := &Conn{conn: near}, &replies{}, &replies{}
		c.Send(nil, nil, a)
		for i, to := range []Receiver{a, a, b} {
			if c.Join(nil, to) != (i < 2) {
				t.Fatal("a command is in the wrong row")
			}
		}
		c.Send(nil, nil, b)
		go func() {
			for i := 0; i < len(all); i += size {
				far.Write([]byte(all[i:min(i+size, len(all))]))
			}
			far.Close()
		}()
		c.read()
		if a.text != first || a.ends != 1 || b.text != second || b.ends != 1 {
			t.Errorf("in pieces of %d: got %q and %q", size, a.text, b.text)
		}
	}
}

type replies struct {
	text string
	ends int
}

func (r *replies) Receive(piece []byte, last, _ bool) {
	if r.text += string(piece); last {
		r.ends++
	}
}

func (r *replies) Cut() {}

type served chan struct{}

func (s served) Served() { s <- struct{}{} }
