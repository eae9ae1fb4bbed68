package e2e

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const releasedNamesFile = "../testdata/released.txt"

var addRelease = flag.String("add-release", "", "add the names that this `commit` offers to "+releasedNamesFile)

// TestReleasedNamesStillExist checks the running binary for every flag, variable, command,
// CONFIG parameter, INFO field, metric series and HTTP route that was ever released.
func TestReleasedNamesStillExist(t *testing.T) {
	text, err := os.ReadFile(releasedNamesFile)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(text)), "\n")
	if *addRelease != "" {
		released = slices.AppendSeq(released, maps.Keys(offeredBy(t, releasedBinary(t, *addRelease))))
		slices.Sort(released)
		released = slices.Compact(released)
		if err := os.WriteFile(releasedNamesFile, []byte(strings.Join(released, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	current := offeredBy(t, binary)
	for _, name := range released {
		if !current[name] {
			t.Errorf("missing: %s", name)
		}
	}
}

// offered is a set of lines in the format of releasedNamesFile.
type offered map[string]bool

// add adds the first group of each match in text, after a prefix.
func (o offered) add(prefix, pattern, text string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		o[prefix+m[1]] = true
	}
}

// offeredBy runs a program with its optional features on, first healthy and then without a
// quorum, because some names appear only in one of these states.
func offeredBy(t *testing.T, program string) offered {
	o := offered{}
	o.addSettings(t, program)
	if o["subcommand run"] {
		o.addRunSettings(t, program)
	}
	m := startMasters(t, 3)
	flags := optionalFeatures(t)
	if o["flag --metrics-keys"] {
		flags = append(flags, "--metrics-keys", "lock:*")
	}
	if o["flag --pprof"] {
		flags = append(flags, "--pprof")
	}
	p := startReady(t, program, m, flags...)
	if o["flag --data"] { // a separate proxy, because it forwards INFO, COMMAND and CONFIG
		o.addMetrics(t, startReady(t, program, m, dataBackendFlags(startRedis(t))...))
	}
	useEveryOperation(t, dial(t, p.Addr))
	o.addCommands(t, p)
	o.addRoutes(t, p)
	awaitTextInReply(t, p.Addr, "db0:", "INFO", "keyspace") // the keys are counted in the background
	o.addInfo(t, p)
	o.addMetrics(t, p)

	restartAll(t, m[:2])
	eventually(t, soon, func() error {
		do(t, p.Addr, "GET", "lock:held")
		_, failures := p.Metric("redlock_proxy_master_failures_total")
		_, delayed := p.Metric("redlock_proxy_master_votes_again_timestamp_seconds")
		return errors.Join(failures, delayed)
	})
	o.addInfo(t, p)
	o.addMetrics(t, p)
	return o
}

func optionalFeatures(t *testing.T) []string {
	ca, err := harness.NewAuthority(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	port, err := harness.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	pair := issue(t, ca, "proxy", time.Hour)
	return []string{"--status-page=true", "--tls-port", harness.LocalAddr(port),
		"--tls-cert-file", pair.Cert, "--tls-key-file", pair.Key, "--tls-ca-cert-file", ca.File}
}

// useEveryOperation makes the op_* fields appear in INFO.
func useEveryOperation(t *testing.T, c *harness.Conn) {
	const renew = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end
		return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])`
	for _, args := range [][]string{
		acquire("lock:held", "mine", lockTTL), extend("lock:held", "mine", lockTTL), release("lock:a", "mine"),
		{"GET", "lock:a"}, {"SET", "lock:a", "mine", "PX", lockTTL}, {"DEL", "lock:a"},
		{"EVAL", renew, "1", "lock:a", "mine", lockTTL},
		{"EVAL", "if #redis.call('get', KEYS[1]) > 1 then return redis.call('del', KEYS[1]) end", "1", "lock:a"},
		{"MULTI"}, {"GET", "lock:a"}, {"DEL", "lock:a"}, {"EXEC"},
	} {
		if reply := on(t, c, args...); strings.HasPrefix(reply, "-") {
			t.Fatalf("%q: %s", args, reply)
		}
	}
}

func (o offered) addSettings(t *testing.T, program string) {
	help, err := exec.Command(program, "--help").Output()
	if err != nil {
		t.Fatal(err)
	}
	o.add("subcommand ", `(?m)^  redlock-proxy ([a-z]+) `, string(help))
	o.add("flag ", `(?m)^  (-\w), --`, string(help))
	flags := offered{}
	flags.add("", `(?m)^  (?:-\w,|   ) --([\w-]+)`, string(help))
	if acceptsVariable(program, "REDLOCK_NO_SUCH_SETTING") {
		t.Fatal("unknown variables are accepted, so a removed one would go unnoticed")
	}
	for name := range flags {
		o["flag --"+name] = true
		variable := "REDLOCK_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		if acceptsVariable(program, variable) {
			o["variable "+variable] = true
		}
	}
}

func (o offered) addRunSettings(t *testing.T, program string) {
	help, err := exec.Command(program, "run", "--help").Output()
	if err != nil {
		t.Fatal(err)
	}
	o.add("flag run ", `(?m)^  (?:-\w,|   ) (--[\w-]+)`, string(help))
	o.add("variable run ", `(REDLOCK_\w+)`, string(help))
}

func acceptsVariable(program, name string) bool {
	cmd := exec.Command(program, "--print-config")
	cmd.Env = []string{name + "=", "REDLOCK_EMBEDDED_MASTERS=5"} // which allows an empty list of masters
	return cmd.Run() == nil
}

func (o offered) addCommands(t *testing.T, p *harness.Proxy) {
	o.add("command ", `"([^"]+)"`, do(t, p.Addr, "COMMAND", "LIST"))
	o.add("command redlock|", `\+redlock ([a-z]+)`, strings.ToLower(do(t, p.Addr, "REDLOCK", "HELP")))
	o.add("config ", `"([^"]+)" "[^"]*"`, do(t, p.Addr, "CONFIG", "GET", "*"))
}

func (o offered) addRoutes(t *testing.T, p *harness.Proxy) {
	for _, path := range []string{"/", "/live", "/metrics", "/healthz", "/readyz", "/debug/pprof/"} {
		code, _, err := p.Get(path)
		if err != nil {
			t.Fatal(err)
		}
		if code == http.StatusOK {
			o["route "+path] = true
		}
	}
}

func (o offered) addInfo(t *testing.T, p *harness.Proxy) {
	section, numbered := "", regexp.MustCompile(`^(master|db)\d+$`)
	for line := range strings.SplitSeq(strings.Trim(do(t, p.Addr, "INFO", "everything"), `"`), `\r\n`) {
		if title, ok := strings.CutPrefix(line, "# "); ok {
			section = strings.ToLower(title)
		} else if name, value, ok := strings.Cut(line, ":"); ok {
			field := fmt.Sprintf("info %s %s", section, numbered.ReplaceAllString(name, "${1}N"))
			o[field] = true
			o.add(field+" ", `(?:^|,)(\w+)=`, value)
		}
	}
}

// addMetrics adds each series with its labels, but without values that vary between runs.
func (o offered) addMetrics(t *testing.T, p *harness.Proxy) {
	_, page, err := p.Get("/metrics")
	if err != nil {
		t.Fatal(err)
	}
	page = regexp.MustCompile(`\b(master|version|goversion|le)="[^"]*"`).ReplaceAllString(page, "$1")
	page = regexp.MustCompile(`(master,reason)="[^"]*"`).ReplaceAllString(page, "$1")
	o.add("metric ", `(?m)^(redlock_proxy_.*) \S+$`, page)
	o.add("metric-type ", `(?m)^# TYPE (redlock_proxy_.*)$`, page)
}

// TestRestoredCountersCountRealEvents covers the counters of the first release that need
// real masters.
func TestRestoredCountersCountRealEvents(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	c, subscriber := dial(t, p.Addr), dial(t, p.Addr)
	on(t, subscriber, "HELLO", "3")
	expect(t, subscriber, "+OK", "CLIENT", "TRACKING", "ON")
	on(t, subscriber, "SUBSCRIBE", "news")
	expect(t, c, "+OK", "SET", "lock", "mine", "NX")
	expect(t, c, ":1", "PUBLISH", "news", "hello")
	restartAll(t, m[:1])
	for _, field := range []string{
		"tracking_clients:", "rounds:", "default_ttl:", "op_acquire:applied=", "restored_resynchronised:", "resync_keys:",
		"messages_published:", "messages_received:", "messages_delivered:", "message_copies:",
	} {
		positive := regexp.MustCompile(`\\n` + field + `[1-9]`)
		eventually(t, soon, func() error {
			on(t, c, "PUBLISH", "news", field)
			if info := on(t, c, "INFO"); !positive.MatchString(info) {
				return fmt.Errorf("%s is not positive: %s", field, info)
			}
			return nil
		})
	}
	if got := series(t, p, `subscriptions{kind="channel"}`); got != 1 {
		t.Errorf("got %v subscriptions, want 1", got)
	}
}
