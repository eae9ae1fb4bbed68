//go:build linux || darwin

package lockrun

import (
	"net"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/dial"
)

// slotServer plays a proxy on which every slot seems free. It answers each key's acquire with a fixed reply,
// and sends the key to released when the token of that acquire is released.
func slotServer(t *testing.T, acquires map[string]string, released chan<- string) dial.Addr {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	tokens := make(chan string, 1)
	tokens <- ""
	handle := func(c redcon.Conn, command redcon.Command) {
		token, args := <-tokens, command.Args
		defer func() { tokens <- token }()
		switch string(args[0]) {
		case "MGET":
			c.WriteAny(make([]any, len(args)-1))
		case "REDLOCK":
			token = string(args[3])
			c.WriteRaw([]byte(acquires[string(args[2])] + "\r\n"))
		case "EVAL":
			if string(args[1]) == releaseScript && string(args[4]) == token {
				released <- string(args[3])
			}
			c.WriteInt(1)
		default:
			c.WriteString("OK")
		}
	}
	go func() { _ = redcon.Serve(listener, handle, nil, nil) }()
	return dial.Addr{Address: listener.Addr().String()}
}

func TestUndecidedSlotIsReleasedAndSkipped(t *testing.T) {
	const unknown, denied, granted = "-UNAVAILABLE NOQUORUM the outcome is unknown", "$-1", ":7"
	for _, last := range []string{granted, denied} {
		released := make(chan string, 10)
		addr := slotServer(t, map[string]string{"job": unknown, "{job}:2": denied, "{job}:3": last}, released)
		l := &lock{cfg: &Config{Key: "job", Holders: 3, Lease: time.Minute}, key: "job", client: &client{proxies: []dial.Addr{addr}}}
		f := l.acquireSlot(t.Context())
		l.close()
		if last == granted && (f != nil || l.key != "{job}:3" || l.fence != 7) {
			t.Errorf("got %v with the key %q, want the third slot", f, l.key)
		}
		if last == denied && (f == nil || f.code != ExitUnavailable) {
			t.Errorf("got %v, want an unknown outcome", f)
		}
		if len(released) != 1 || <-released != "job" {
			t.Error("want a release of the first slot only")
		}
	}
}
