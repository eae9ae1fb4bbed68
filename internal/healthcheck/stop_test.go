package healthcheck

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
)

// replying gives each connection the next reply, and repeats the last. An empty reply
// closes the connection.
func replying(t *testing.T, replies []string) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for i := 0; ; i++ {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			if reply := replies[min(i, len(replies)-1)]; reply != "" {
				_, _ = io.WriteString(conn, reply)
				_, _ = io.Copy(io.Discard, conn)
			}
			_ = conn.Close()
		}
	}()
	return ln.Addr().String()
}

func infoReply(fields ...string) string {
	text := "# Redlock\r\n" + strings.Join(fields, "\r\n") + "\r\n"
	return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
}

func TestAwaitOKToStop(t *testing.T) {
	yes, no := infoReply("ok_to_stop:1"), infoReply("ok_to_stop:0", "ok_to_stop_reason:b:1 is down")
	spare, alone := infoReply("ok_to_stop_proxy:1"), infoReply("proxy_name:a:1", "ok_to_stop_proxy:0", "ok_to_stop_proxy_reason:It is alone.")
	for name, tt := range map[string]struct {
		replies []string
		proxy   bool // is a target too
		timeout time.Duration
		reasons int    // that are reported while waiting
		want    string // in the error; empty for none
	}{
		"yes":                  {replies: []string{yes}},
		"no, then yes":         {replies: []string{no, no, yes}, timeout: time.Minute, reasons: 1},
		"the proxy restarts":   {replies: []string{no, "", yes}, timeout: time.Minute, reasons: 2},
		"the proxy is full":    {replies: []string{"-ERR max number of clients reached\r\n", yes}, timeout: time.Minute, reasons: 1},
		"no, without waiting":  {replies: []string{no, yes}, want: "b:1 is down"},
		"no until the timeout": {replies: []string{no}, timeout: time.Second, reasons: 1, want: "b:1 is down"},
		"no reason":            {replies: []string{infoReply("ok_to_stop:0")}, want: "not OK"},
		"an older proxy":       {replies: []string{infoReply("voting:3"), yes}, timeout: time.Minute, want: "upgrade the proxy"},
		"no password":          {replies: []string{"-NOAUTH Authentication required.\r\n", yes}, timeout: time.Minute, want: "NOAUTH"},

		"both":                        {proxy: true, replies: []string{yes, spare}},
		"only the master":             {proxy: true, replies: []string{yes, alone}, want: "a:1 says: It is alone."},
		"only the proxy":              {proxy: true, replies: []string{no, spare}, want: "b:1 is down"},
		"an earlier yes is withdrawn": {proxy: true, replies: []string{yes, alone, no, yes, spare}, timeout: time.Minute, reasons: 2},
		"no answer about the proxy":   {proxy: true, replies: []string{yes, infoReply(), spare}, timeout: time.Minute, want: "upgrade the proxy"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var reasons []string
			began := time.Now()
			_, err := AwaitOKToStop(t.Context(), dial.Addr{Address: replying(t, tt.replies)}, Targets{Master: true, Proxy: tt.proxy}, tt.timeout, func(reason string) { reasons = append(reasons, reason) })
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
			// On a slow machine the timeout may pass before the first reason is reported.
			timedOut := time.Since(began) >= tt.timeout
			if len(reasons) > tt.reasons || len(reasons) < tt.reasons && !timedOut || slices.Contains(reasons, "") {
				t.Errorf("got the reasons %q, want %d", reasons, tt.reasons)
			}
		})
	}
}

func TestAwaitOKToStopLogsIn(t *testing.T) {
	address := answering(t,
		[2]string{"*3\r\n$4\r\nAUTH\r\n$5\r\nalice\r\n$2\r\npw\r\n", "+OK\r\n"},
		[2]string{"*2\r\n$4\r\nINFO\r\n$7\r\nredlock\r\n", infoReply("ok_to_stop:1")})
	if _, err := AwaitOKToStop(t.Context(), dial.Addr{Address: address, Username: "alice", Password: "pw"}, Targets{Master: true}, 0, nil); err != nil {
		t.Error(err)
	}
}
