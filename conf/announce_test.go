package conf

import (
	"bytes"
	"encoding/json"
	"runtime"
	"strings"
	"testing"
)

func announce(t *testing.T, address string, args ...string) string {
	t.Helper()
	c := parse(t, append(args, "--listen", address))
	var b bytes.Buffer
	c.Announce(&b, c.Logger(&b), "v1", strings.Replace(address, "0.0.0.0", "[::]", 1), "", strings.Replace(c.MetricsAddr, ":0", ":41234", 1))
	return b.String()
}

func TestAnnounceEmbedded(t *testing.T) {
	got := announce(t, "127.0.0.1:6380")
	want := `redlock-proxy v1
  listening 127.0.0.1:6380
  masters   5 embedded, in this process's memory: locks are lost when it stops
            (for production: --masters host:port,host:port,host:port)
  quorum    3 of 5, operation timeout 1s
  status    http://127.0.0.1:41234/ in a browser, /metrics, /healthz, /readyz
  try       redis-cli -p 6380 set my-lock token NX PX 30000
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestAnnounceMasters(t *testing.T) {
	got := announce(t, "0.0.0.0:6379", "--masters=a,rediss://u:hunter2@b,c:7", "--requirepass=hunter2", "--user=alice", "--metrics-addr=:9000", "--metrics-password=hunter2")
	want := `redlock-proxy v1
  listening 0.0.0.0:6379, with a password
  masters   a:6379, b:6379 (TLS), c:7
  quorum    a majority of the members, operation timeout 1s
  status    http://127.0.0.1:9000/ in a browser, /metrics, /healthz, /readyz
  try       redis-cli -p 6379 --user alice --askpass set my-lock token NX PX 30000
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestAnnounceData(t *testing.T) {
	got := announce(t, "127.0.0.1:6380", "--data=redis://:hunter2@cache", "--lock-keys=lock:*, *:mutex")
	if want := "\n  data      cache:6379, for non-lock keys; lock keys: lock:*, *:mutex\n"; !strings.Contains(got, want) {
		t.Errorf("got\n%swant %q in it", got, want)
	}
	got = announce(t, "127.0.0.1:6380", "--data=cache")
	if want := "no lock is protected yet"; !strings.Contains(got, want) {
		t.Errorf("got\n%swant %q in it", got, want)
	}
}

func TestAnnounceHowToGetThePage(t *testing.T) {
	const want = "\n  status    redis-cli -p 6380 redlock status; for a page in the browser: --metrics-addr host:port\n"
	for _, args := range [][]string{{"--masters=a,b,c"}, {"--status-page=false"}} {
		if got := announce(t, "127.0.0.1:6380", args...); !strings.Contains(got, want) {
			t.Errorf("%q: got\n%swant %q in it", args, got, want)
		}
	}
}

func TestAnnounceProtectedMode(t *testing.T) {
	got := announce(t, "10.0.0.1:6379")
	for _, want := range []string{
		"listening 10.0.0.1:6379, for this machine only until a password is set (protected mode)\n",
		"redis-cli -h 10.0.0.1 -p 6379 set",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%swant %q in it", got, want)
		}
	}
}

func TestAnnounceJSON(t *testing.T) {
	got := announce(t, "127.0.0.1:6380", "--log-format=json", "--masters=a,b")
	lines := strings.Split(strings.TrimSpace(got), "\n")
	if len(lines) != 2 {
		t.Fatalf("got %d lines, want the address and a warning:\n%s", len(lines), got)
	}
	var first, second map[string]any
	if err := json.Unmarshal([]byte(lines[0]), &first); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(lines[1]), &second); err != nil {
		t.Fatal(err)
	}
	if first["address"] != "127.0.0.1:6380" || first["quorum"] != 2.0 || second["level"] != "WARN" {
		t.Errorf("got %v and %v", first, second)
	}
}

func TestAnnounceIsQuietAtWarn(t *testing.T) {
	if got := announce(t, "127.0.0.1:6380", "--log-level=warn"); got != "" {
		t.Errorf("got %q", got)
	}
}

func TestLinkedVersionWins(t *testing.T) {
	if got := BuildVersion("v9"); got != "v9" {
		t.Errorf("got %q", got)
	}
	if got := BuildVersion(""); got != release {
		t.Errorf("got %q, want %q", got, release)
	}
}

func TestVersionLine(t *testing.T) {
	for commit, want := range map[string]string{
		"abc": "redlock-proxy v9 (commit abc, " + runtime.Version() + ")",
		"":    "redlock-proxy v9 (" + runtime.Version() + ")",
	} {
		if got := VersionLine("v9", commit); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnnounceSuggestsNoUnprotectedLock(t *testing.T) {
	if got := announce(t, "127.0.0.1:6380", "--data=cache", "--lock-keys=lock:*"); strings.Contains(got, "my-lock") {
		t.Errorf("the example would lock on the data backend:\n%s", got)
	}
}
