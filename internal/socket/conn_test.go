package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// connected returns both ends of a connection, the first one as Use returns it.
func connected(t *testing.T) (used, other net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialled, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if other, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	used = Use(dialled)
	t.Cleanup(func() { used.Close(); other.Close() })
	return used, other
}

// TestMoreThanASocketTakesAtOnce goes both ways at the same time.
func TestMoreThanASocketTakesAtOnce(t *testing.T) {
	used, other := connected(t)
	sent := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	go io.Copy(other, io.LimitReader(other, int64(len(sent)))) // an echo
	wrote := make(chan error, 1)
	go func() {
		n, err := used.Write(sent)
		if err == nil && n != len(sent) {
			err = io.ErrShortWrite
		}
		wrote <- err
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(used, got); err != nil {
		t.Fatal(err)
	}
	if err := <-wrote; err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, sent) {
		t.Error("something else came back")
	}
}

// TestManyWriteAtOnce: as with any connection, nothing of one message is inside another.
func TestManyWriteAtOnce(t *testing.T) {
	used, other := connected(t)
	const writers, messages = 8, 500
	for i := range writers {
		go func() {
			for range messages {
				used.Write(bytes.Repeat([]byte{byte('a' + i)}, 1000))
			}
		}()
	}
	message := make([]byte, 1000)
	for range writers * messages {
		if _, err := io.ReadFull(other, message); err != nil {
			t.Fatal(err)
		}
		if bytes.Count(message, message[:1]) != len(message) {
			t.Fatalf("messages are mixed: %.20q…", message)
		}
	}
}

func TestWhyNothingIsRead(t *testing.T) {
	used, other := connected(t)
	b := make([]byte, 1)
	used.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := used.Read(b); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v", err)
	}
	used.SetReadDeadline(time.Time{})
	other.Close()
	if _, err := used.Read(b); err != io.EOF {
		t.Errorf("after the end: %v", err)
	}
	used.Close()
	if _, err := used.Read(b); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	if n, err := used.Write(b); n != 0 || !errors.Is(err, net.ErrClosed) {
		t.Errorf("writing after Close: %d, %v", n, err)
	}
}
