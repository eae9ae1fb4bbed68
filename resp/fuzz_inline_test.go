package resp

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

// FuzzInlineAgainstRedis: a line means to the guard what it means to Redis. A
// script shows the arguments as Redis has read them.
func FuzzInlineAgainstRedis(f *testing.F) {
	for _, seed := range []string{
		`a b`, `"a b" 'c d'`, `"\x41\n\r\t\b\a\\\"" '\''`, `a"b"`, `a"b"c`, `"`, `'`, `"\`, `'\`, `"\x4`, "a\tb\vc\fd\re", `"" ''`, "\xff \x80", `\x41`,
	} {
		f.Add([]byte(seed))
	}
	addr := realredis.Run(f).Addr
	server := oracle.Identify(f, realredis.Dial(f, addr, 2))
	const show = "EVAL \"return ARGV\" 0 "
	f.Fuzz(func(t *testing.T, in []byte) {
		// What has a NUL is refused, where Redis waits for more, or takes it for the
		// end.
		if bytes.ContainsAny(in, "\x00\n") || len(in) > 1000 {
			return
		}
		line := show + string(in)
		if server.Valkey && valkeyParsesDifferently(line) {
			return
		}
		want := inlineOfRedis(t, addr, line)
		args, err := inlineCommand([]byte(line))
		got := "-ERR Protocol error: " + errInlineQuotes.fault + "\r\n"
		if err == nil {
			reply := AppendArray(nil, len(args)-3)
			for _, arg := range args[3:] {
				reply = AppendBulk(reply, arg)
			}
			got = string(reply)
		}
		if got != server.Reconcile(got, want) {
			t.Errorf("%q: got %q, Redis has %q", in, got, want)
		}
	})
}

// inlineOfRedis returns the raw reply to a line.
func inlineOfRedis(t *testing.T, addr, line string) string {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.(*net.TCPConn).SetLinger(0) // ports are few
	conn.SetDeadline(time.Now().Add(testenv.HangTimeout))
	io.WriteString(conn, line+"\r\n")
	reply, err := realredis.ReadReply(bufio.NewReader(conn))
	if err != nil {
		t.Fatal(err)
	}
	return reply
}
