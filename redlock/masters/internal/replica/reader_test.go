package replica

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/dial"
)

func TestBatchesAreBoundedInKeysAndBytes(t *testing.T) {
	small, large := make([]string, 1000), strings.Repeat("k", ReadBytes)
	for _, tt := range []struct {
		names []string
		want  int
	}{
		{nil, 0},
		{small[:3], 3},
		{small, ReadBatch},
		{[]string{large, "a"}, 1},
		{[]string{"a", large, "b"}, 2},
	} {
		if got := batchOf(tt.names); got != tt.want {
			t.Errorf("%d names: a batch of %d, want %d", len(tt.names), got, tt.want)
		}
	}
}

func TestLargeReplyHasTimeWhileItArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer func() { _ = here.Close() }()
		const pieces = 4
		piece := make([]byte, 1<<20)
		go func() {
			_, _ = there.Read(piece)
			_, _ = fmt.Fprintf(there, "$%d\r\n", pieces*len(piece))
			for range pieces {
				time.Sleep(dial.AnswerTimeout / 2)
				_, _ = there.Write(piece)
			}
			_, _ = fmt.Fprint(there, "\r\n")
		}()
		c := &ScanConn{Conn: dial.Conn{Conn: patient{here}}}
		if _, err := c.query([]string{"GET", "k"}); err != nil {
			t.Error(err)
		}
	})
}
