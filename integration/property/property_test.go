package property

import (
	"flag"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"redlock-proxy/integration/internal/harness"
)

func TestMain(m *testing.M) {
	// These are defaults: m.Run parses the command line afterwards.
	for name, value := range map[string]string{"seed": "1", "checks": "20", "shrinktime": "10s", "nofailfile": "true"} {
		if err := flag.Set("rapid."+name, value); err != nil {
			log.Fatal(err)
		}
	}
	m.Run()
}

func TestSameRepliesAsRedis(t *testing.T) {
	newServers(t, startProxy(t)).check(t, slices.Sorted(maps.Keys(syntax)))
}

// Redis 8.4 adds the conditional forms of SET, DELEX and DIGEST.
func TestSameRepliesAsRedis8(t *testing.T) {
	server := os.Getenv("TEST_REDIS8_SERVER")
	if server == "" {
		if os.Getenv("CI") != "" {
			t.Fatal("TEST_REDIS8_SERVER is not set")
		}
		t.Skip("set TEST_REDIS8_SERVER to a redis-server binary of version 8.4 or newer")
	}
	proxy := startProxy(t)
	t.Setenv("PATH", filepath.Dir(server))
	newServers(t, proxy).check(t, []string{"lock"})
}

// check runs one subtest for each layout and main type.
func (s *servers) check(t *testing.T, types []string) {
	t.Run("syntax", s.checkSyntaxIsComplete)
	generic := s.forms("generic")
	for _, l := range layouts {
		others := s.forms(slices.Concat(l.types, slices.Repeat(l.others, len(l.types)))...)
		for _, main := range types {
			if !slices.Contains(l.types, main) {
				continue
			}
			// All subtests get the same seed; rotating the lists makes it pick other forms.
			generic, others = slices.Concat(generic[1:], generic[:1]), slices.Concat(others[1:], others[:1])
			t.Run(l.name+"/"+main, func(t *testing.T) {
				rapid.Check(t, s.property(l, generator{s.forms(main), generic, others}.sequence))
			})
		}
	}
	if !t.Failed() {
		t.Run("remaining", func(t *testing.T) { s.checkRemainingForms(t, types) })
	}
}

func (s *servers) property(l layout, draw func(*rapid.T) sequence) func(*rapid.T) {
	return func(t *rapid.T) {
		steps := rapid.Custom(draw).Draw(t, "steps")
		r := s.newRun(t, l, rapid.SampledFrom([]string{"2", "3"}).Draw(t, "RESP"))
		for _, step := range steps {
			r.step(step)
		}
		r.compareContents(r.keys)
	}
}

// servers are the proxy and the reference, with what has been run on them.
type servers struct {
	proxyAddr, redisAddr string
	options              map[string][]string // of each command of the reference
	exactErrors          bool                // the reference words its errors as Redis 7.0 does
	runs                 int
	writes               map[string]bool // whether a command may change its keys
	succeeded            map[usage]bool
}

// newServers starts the reference. Its high --hz makes blocking commands time out promptly.
func newServers(t *testing.T, proxyAddr string) *servers {
	s := &servers{proxyAddr: proxyAddr, redisAddr: startRedis(t, "--hz", "500"), succeeded: map[usage]bool{}}
	redis := dial(t, s.redisAddr)
	s.exactErrors = strings.HasPrefix(redis.do("HELLO").field("version").text, "7.0.")
	s.options, s.writes = documentedOptions(redis), dataCommands(redis)
	return s
}

func startRedis(t *testing.T, flags ...string) (addr string) {
	r, err := harness.StartRedis(t.TempDir(), flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Kill() })
	return r.Addr()
}

func startProxy(t *testing.T) (addr string) {
	binary := os.Getenv("TEST_PROXY_BINARY")
	if binary == "" {
		var err error
		if binary, err = harness.Build("../..", t.TempDir()); err != nil {
			t.Fatal(err)
		}
	}
	p, err := harness.StartProxy(binary, []string{startRedis(t), startRedis(t), startRedis(t)}, "--allow-flush=true", "--op-timeout", "5s")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Kill() })
	if err := p.WaitReady(time.Minute); err != nil {
		t.Fatal(err)
	}
	return p.Addr
}
