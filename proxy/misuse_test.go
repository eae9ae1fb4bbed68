package proxy

import (
	"bufio"
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A queue that was pointed here tries again and again: it is answered later and
// later, and whoever runs it reads one line. A client that also locks is not delayed.
func TestWhoSendsNoLockCommandsIsToldSoAndSlowedDown(t *testing.T) {
	for _, locks := range []bool{false, true} {
		t.Run(fmt.Sprint("it locks: ", locks), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				s, _ := newTestServer(t, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
				client := openSession(s)
				defer client.Close()
				replies := bufio.NewReader(client)
				say := func(command, want string) {
					fmt.Fprint(client, command+"\r\n")
					if line, err := replies.ReadString('\n'); err != nil || !strings.HasPrefix(line, want) {
						t.Fatalf("%s: got %q, %v", command, line, err)
					}
				}
				say("CLIENT SETNAME bull", "+OK")
				if locks {
					say("SET lock token NX PX 1000", "-NOQUORUM") // no master answers here
				}
				begun := time.Now()
				for range 20 {
					say("XADD queue * job 1", "-ERR redlock-proxy: XADD is not served: ")
				}
				if took := time.Since(begun); took != 0 {
					t.Errorf("the first refusals took %v", took)
				}
				say("XLEN jobs", "-ERR redlock-proxy: XLEN is not served: ")
				say("XLEN jobs", "-ERR redlock-proxy: XLEN is not served: ")
				want := 300 * time.Millisecond
				if locks {
					want = 0
				}
				if took := time.Since(begun); took != want {
					t.Errorf("two more took %v, want %v", took, want)
				}
				if line := strings.Join(s.journal.MastersTable(), "\n"); !strings.Contains(line, "bull: a client sent an unsupported non-lock command") {
					t.Errorf("the status has %q", line)
				}
				text := log.String()
				if strings.Count(text, "\n") != 1 || !strings.Contains(text, "command=xadd") || !strings.Contains(text, "name=bull") || !strings.Contains(text, "use --data and --lock-keys") {
					t.Errorf("logged %s", text)
				}
			})
		})
	}
}

func TestACacheIsToldThatThisIsNone(t *testing.T) {
	for command, want := range map[string]bool{
		"SET page text EX 604800":      true,
		"SETEX page 86400 text":        true,
		"SET page text EX 60":          false,
		"SET lock token NX EX 604800":  false,
		"SET lock token NX PX 1000000": false,
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			s, _ := newTestServer(t, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
			client := openSession(s)
			defer client.Close()
			fmt.Fprint(client, command+"\r\n")
			if line, err := bufio.NewReader(client).ReadString('\n'); err != nil {
				t.Fatalf("%s: got %q, %v", command, line, err)
			}
			if got := strings.Contains(log.String(), "cache entries"); got != want {
				t.Errorf("%s: logged %q", command, log.String())
			}
		})
	}
}
