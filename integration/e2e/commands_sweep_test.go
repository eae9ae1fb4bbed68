package e2e

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
	"redlock-proxy/internal/testenv/realredis"
)

// The test sends each command of a server to that server and through the proxy, on the same data.
// Wherever the server serves it, the reply and the resulting data must be equal, unless the manual
// lists the difference. A difference that the manual lists must occur.
func TestDataCommandsDifferFromRedisOnlyAsDocumented(t *testing.T) {
	tier.Set(t, tier.Slow)
	documented := readDifferences(t)
	servers, swept := []string{"PATH", "TEST_REDIS8_SERVER", "TEST_VALKEY9_SERVER"}, 0
	for _, source := range servers {
		t.Run(source, func(t *testing.T) {
			if source != "PATH" {
				useServerFrom(t, source)
			}
			startSweep(t, documented).run()
			swept++
		})
	}
	for _, d := range documented {
		if d.cases == 0 && swept == len(servers) {
			t.Errorf("the manual lists %s as %q, but no server serves it", d.command, d.kind)
		}
	}
}

// The kinds of difference, as the manual's table names them.
const (
	noDifference   = ""
	refusedAlways  = "Refused"
	refusedInMulti = "Refused in `MULTI`"
	otherReply     = "Another reply"
	otherData      = "Other data" // which is never deliberate
)

// documentedDifference is one command in the manual's table. It covers all calls that begin with these words.
type documentedDifference struct {
	kind    string
	command []string
	cases   int // in which the sweep has checked it
}

func readDifferences(t *testing.T) (differences []*documentedDifference) {
	t.Helper()
	page, err := os.ReadFile("../../docs/data-backend.md")
	noError(t, err)
	_, table, found := strings.Cut(string(page), "| Difference | Commands | Reason |\n|---|---|---|\n")
	if !found {
		t.Fatal("docs/data-backend.md has no table of differences")
	}
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.SplitSeq(table, "\n") {
		cells := strings.Split(row, "|")
		for _, command := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cells[2], -1) {
			differences = append(differences, &documentedDifference{kind: strings.TrimSpace(cells[1]), command: strings.Fields(command[1])})
		}
	}
	return differences
}

// placement says how a call is sent.
type placement string

const (
	sentAlone    placement = "alone"
	firstInMulti placement = "first in MULTI"
	laterInMulti placement = "in MULTI after a write"
	insideScript placement = "in a script"
)

// sweepCase is one way to send a call.
type sweepCase struct {
	call  []string
	place placement
	proto string
}

func casesOf(call []string) (cases []sweepCase) {
	for _, proto := range []string{"2", "3"} {
		for _, place := range []placement{sentAlone, firstInMulti, laterInMulti, insideScript} {
			c := sweepCase{call, place, proto}
			endsMulti := c.inMulti() && isAmong(call[0], "EXEC DISCARD RESET QUIT")
			breaksMulti := c.inMulti() && c.silences() // Redis then sends an incomplete array
			if !endsMulti && !breaksMulti {
				cases = append(cases, c)
			}
		}
	}
	return cases
}

func (c sweepCase) String() string {
	return fmt.Sprintf("%.60q %s, RESP%s", strings.Join(c.call, " "), c.place, c.proto)
}

func (c sweepCase) inMulti() bool { return c.place == firstInMulti || c.place == laterInMulti }

func (c sweepCase) silences() bool {
	return beginsWith(c.call, []string{"CLIENT", "REPLY"}) && c.call[2] != "ON"
}

// commands returns what to send, and the text that precedes the call's own reply in the last one.
func (c sweepCase) commands() (commands [][]string, prefix string) {
	switch c.place {
	case firstInMulti:
		return [][]string{{"MULTI"}, c.call, {"EXEC"}}, "*1\r\n"
	case laterInMulti:
		return [][]string{{"MULTI"}, {"SET", "other", "1"}, c.call, {"EXEC"}}, "*2\r\n+OK\r\n"
	case insideScript:
		return [][]string{append([]string{"EVAL", "return redis.call(unpack(ARGV))", "1", "string"}, c.call...)}, ""
	default:
		return [][]string{c.call}, ""
	}
}

// sweep compares one server with a proxy that has it as its data backend.
type sweep struct {
	t              *testing.T
	documented     []*documentedDifference
	server, proxy  string // addresses
	seeder, loader *harness.Conn
}

func startSweep(t *testing.T, documented []*documentedDifference) *sweep {
	t.Helper()
	server := startRedis(t, "--enable-debug-command", "local")
	proxy := startProxy(t, startMasters(t, 3), dataBackendFlags(server)...)
	return &sweep{t: t, documented: documented, server: server.Addr(), proxy: proxy.Addr, seeder: dial(t, server.Addr()), loader: dial(t, proxy.Addr)}
}

func (s *sweep) run() {
	client := redis.NewClient(&redis.Options{Addr: s.server, ReadTimeout: time.Minute})
	defer func() { noError(s.t, client.Close()) }()
	s.seed()
	commands, total := sweptCommands(s.t, client), 0
	for _, command := range commands {
		served := 0
		for _, call := range command.calls {
			for _, c := range casesOf(call) {
				if s.check(c, command.varies) {
					served++
				}
			}
		}
		if total += served; served == 0 && !isAmong(command.name, neverServed) {
			s.t.Errorf("the server rejects %q; add a valid call to writtenCalls", command.calls)
		}
	}
	s.t.Logf("compared %d cases of %d commands", total, len(commands))
}

// check reports whether the server serves the case.
func (s *sweep) check(c sweepCase, varies bool) bool {
	want := s.send(s.server, c)
	if want.failed() {
		return false
	}
	got, found := s.send(s.proxy, c), otherReply
	switch {
	case got == want:
		found = noDifference
	case got.failed():
		found = refusedAlways
	case got.data != want.data:
		found = otherData
	case got.reply[0] == want.reply[0] && (varies || s.send(s.server, c) != want):
		found = noDifference // only the type can be compared
	}
	if listed := s.listed(c); found != listed {
		s.t.Errorf("%s: found %q, but the manual lists %q\nproxy %.200q\nRedis %.200q", c, found, listed, got, want)
	}
	return true
}

// listed returns the difference that the manual predicts. A script runs entirely on the backend, so it has none.
func (s *sweep) listed(c sweepCase) string {
	for _, d := range s.documented {
		if !beginsWith(c.call, d.command) || c.place == insideScript {
			continue
		}
		if d.kind == refusedAlways || d.kind == refusedInMulti && c.inMulti() {
			d.cases++
			return refusedAlways
		}
		if d.kind == otherReply && c.place == sentAlone {
			d.cases++
			return otherReply
		}
	}
	return noDifference
}

// sweepOutcome is the reply to a call, or the first error of its case, and a digest of the data afterwards.
type sweepOutcome struct{ reply, data string }

func (o sweepOutcome) failed() bool { return o.reply[0] == '-' }

func (s *sweep) send(addr string, c sweepCase) sweepOutcome {
	s.seed()
	if beginsWith(c.call, []string{"SCRIPT"}) || strings.HasPrefix(c.call[0], "EVALSHA") {
		on(s.t, s.loader, "SCRIPT", "LOAD", sweepScript) // the proxy routes by a script's text
	}
	reply, err := c.replyFrom(addr)
	if err != nil {
		s.t.Fatalf("%s: %v", c, err)
	}
	return sweepOutcome{reply, on(s.t, s.seeder, "DEBUG", "DIGEST")}
}

func (s *sweep) seed() {
	commands := append(splitCalls(sweepData), []string{"FUNCTION", "LOAD", fmt.Sprintf(sweepLibrary, "a")})
	for _, command := range commands {
		s.seeder.Queue(command...)
	}
	noError(s.t, s.seeder.Flush())
	for range commands {
		_, err := s.seeder.Read()
		noError(s.t, err)
	}
}

// replyFrom runs the case on a new connection, and returns the bytes of its reply.
func (c sweepCase) replyFrom(addr string) (reply string, err error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	commands, prefix := c.commands()
	commands = slices.Insert(commands, 0, []string{"HELLO", c.proto})
	var request []byte
	for _, command := range commands {
		request = append(request, harness.Command(command...)...)
	}
	if c.silences() {
		request = append(request, harness.Command("CLIENT", "REPLY", "ON")...) // its reply stands in
	}
	_ = conn.SetDeadline(time.Now().Add(time.Minute)) // if this fails, so does the write
	if _, err := conn.Write(request); err != nil {
		return "", err
	}
	replies := bufio.NewReader(conn)
	for range commands {
		if reply, err = realredis.ReadReply(replies); err != nil || reply[0] == '-' {
			return reply, err
		}
	}
	return strings.TrimPrefix(reply, prefix), nil
}
