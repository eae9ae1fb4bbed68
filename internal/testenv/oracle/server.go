// Package oracle lets a test compare the proxy with whichever Redis or Valkey is installed.
//
// The proxy's values follow Redis 8 on x86-64, and its error texts follow Redis 7.0.15.
// [Server.Reconcile] removes the differences that can occur in any reply, such as the wording of
// an error. A test exempts any other case itself, with its cause and a condition on the [Server].
package oracle

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Server describes a real server.
type Server struct {
	Valkey bool
	X86    bool   // it runs on x86-64
	redis  [3]int // Valkey reports 7.2.4, the version from which it was forked
}

// Conn is an authenticated connection that returns the raw replies to commands.
type Conn interface {
	Do(commands ...[]string) []string
}

// Identify asks a server what it is.
func Identify(t testing.TB, conn Conn) Server {
	t.Helper()
	server, err := parseInfo(conn.Do([]string{"INFO", "server"})[0])
	if err != nil {
		t.Fatal(err)
	}
	return server
}

func parseInfo(info string) (Server, error) {
	fields := map[string]string{}
	for line := range strings.SplitSeq(info, "\r\n") {
		name, value, _ := strings.Cut(line, ":")
		fields[name] = value
	}
	s := Server{
		Valkey: fields["valkey_version"] != "",
		X86:    strings.HasSuffix(fields["os"], "x86_64") || strings.HasSuffix(fields["os"], "amd64"),
	}
	if _, err := fmt.Sscanf(fields["redis_version"], "%d.%d.%d", &s.redis[0], &s.redis[1], &s.redis[2]); err != nil {
		return s, fmt.Errorf("no version in the reply to INFO, %.200q: %w", info, err)
	}
	return s, nil
}

// Before reports whether the server lacks the changes of a Redis version. Valkey counts as Redis 7.2.
func (s Server) Before(major, minor int) bool {
	return slices.Compare(s.redis[:2], []int{major, minor}) < 0
}

// HasOurWording reports whether this is the version from which the proxy took its error texts
// and its command flags.
func (s Server) HasOurWording() bool { return s.redis == [3]int{7, 0, 15} }
