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
	"redlock-proxy/internal/testenv/expected"
)

func TestMain(m *testing.M) {
	// These are defaults: m.Run parses the command line afterwards.
	for name, value := range map[string]string{"seed": "1", "checks": "10", "shrinktime": "10s", "nofailfile": "true"} {
		if err := flag.Set("rapid."+name, value); err != nil {
			log.Fatal(err)
		}
	}
	m.Run()
}

// layout is a way to name and use keys.
type layout struct {
	name   string
	keys   [keyCount]string // formats that take the number of the run
	types  []string         // each is the main type of one subtest
	others []string         // further parts of the syntax
}

var (
	allTypes = []string{"lock", "counter", "hash", "list", "set", "zset"}

	untaggedKeys = [...]string{"%da", "%db", "%dc"}
	taggedKeys   = [...]string{"{%d}a", "{%d}b", "{%d}c"}

	// With lock commands alone, most keys stay out of the register.
	lockLayouts = []layout{
		{"locks", untaggedKeys, []string{"lock"}, []string{"database"}},
		{"tagged-locks", taggedKeys, []string{"lock"}, []string{"database"}},
	}
	// mixed has a tagged key, the key that its group is named after, and one of another group.
	mixed   = layout{"mixed", [...]string{"{%db}a", "%db", "{%d}c"}, allTypes, []string{"rename", "database"}}
	layouts = append([]layout{mixed, {"untagged", untaggedKeys, []string{"counter", "list"}, mixed.others}}, lockLayouts...)
)

func TestSameRepliesAsRedis(t *testing.T) {
	t.Parallel()
	newServers(t, startProxies(t)).check(t, slices.Sorted(maps.Keys(syntax)))
}

// This is the gate's sample. With -consensus, every test runs in this mode.
func TestSameRepliesWithConsensusKeys(t *testing.T) {
	t.Parallel()
	d := startProxiesWith(t, harness.ConsensusFlags(), startRedis(t), startRedis(t), startRedis(t))
	newServers(t, d).checkLayouts(t, lockLayouts, []string{"lock"})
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
	proxies := startProxies(t)
	t.Setenv("PATH", filepath.Dir(server))
	newServers(t, proxies).check(t, []string{"lock"})
}

func (s *servers) check(t *testing.T, types []string) {
	t.Run("syntax", s.checkSyntaxIsComplete)
	if s.checkLayouts(t, layouts, types); !t.Failed() {
		t.Run("remaining", func(t *testing.T) { s.checkRemainingForms(t, types) })
	}
}

// checkLayouts runs one subtest for each layout and main type.
func (s *servers) checkLayouts(t *testing.T, layouts []layout, types []string) {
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
}

func (s *servers) property(l layout, draw func(*rapid.T) sequence) func(*rapid.T) {
	return func(t *rapid.T) {
		steps := rapid.Custom(draw).Draw(t, "steps")
		r := s.newRun(t, l, rapid.SampledFrom([]string{"2", "3"}).Draw(t, "RESP"))
		for i, via := range drawRoutes(t, len(steps)) {
			r.step(steps[i], via)
		}
		r.compareEverywhere()
	}
}

// servers are the proxies and the reference, with what has been run on them.
type servers struct {
	deployment
	redisAddr    string
	sent         [proxyCount]int     // generated commands
	options      map[string][]string // of each command of the reference
	exactErrors  bool                // the reference words its errors as Redis 7.0 does
	runs         int
	writes       map[string]bool // whether a command may change its keys
	succeeded    map[usage]bool
	firstFailure string // its log
	attributed   map[expected.Failure]int
}

// newServers starts the reference. Its high --hz makes blocking commands time out promptly.
func newServers(t *testing.T, d deployment) *servers {
	s := &servers{deployment: d, attributed: map[expected.Failure]int{}, redisAddr: startRedis(t, "--hz", "500"), succeeded: map[usage]bool{}}
	redis := dial(t, s.redisAddr)
	s.exactErrors = strings.HasPrefix(redis.do("HELLO").field("version").text, "7.0.")
	s.options, s.writes = documentedOptions(redis), dataCommands(redis)
	t.Cleanup(func() {
		if s.firstFailure != "" {
			t.Logf("the first failure, before shrinking:\n%s", s.firstFailure)
		}
		t.Logf("expected failures: %v", s.attributed)
		s.checkSpread(t)
	})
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

// deployment is two proxies on the same masters.
type deployment struct {
	proxyAddrs [proxyCount]string
	consensus  bool // all keys are consensus keys
}

var restricted = flag.Bool("restricted", false, "the masters deny every optional command, such as CLIENT LIST")

var consensus = flag.Bool("consensus", false, "run the proxies with --consensus-keys '*'")

func startProxies(t *testing.T) deployment {
	var flags []string
	if *restricted {
		flags = harness.DenyOptionalCommands()
	}
	return startProxiesOn(t, startRedis(t, flags...), startRedis(t, flags...), startRedis(t, flags...))
}

func startProxiesOn(t *testing.T, masters ...string) deployment {
	return startProxiesWith(t, modeFlags(), masters...)
}

// modeFlags returns the proxy's flags that -consensus selects.
func modeFlags() []string {
	if *consensus {
		return harness.ConsensusFlags()
	}
	return nil
}

func startProxiesWith(t *testing.T, flags []string, masters ...string) deployment {
	d, binary := deployment{consensus: slices.Contains(flags, harness.ConsensusFlags()[0])}, proxyBinary(t)
	for i := range d.proxyAddrs {
		d.proxyAddrs[i] = startProxy(t, binary, masters, flags).Addr
	}
	return d
}

func proxyBinary(t *testing.T) string {
	if binary := os.Getenv("TEST_PROXY_BINARY"); binary != "" {
		return binary
	}
	binary, err := harness.Build("../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// startProxy permits FLUSHDB and FLUSHALL, in addition to the given flags.
func startProxy(t *testing.T, binary string, masters, flags []string) *harness.Proxy {
	p, err := harness.StartProxy(binary, masters, append([]string{"--allow-flush=true"}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if !p.Alive() {
			t.Errorf("the proxy has crashed:\n%s", p.Log())
		}
		p.Kill()
	})
	if err := p.WaitReady(time.Minute); err != nil {
		t.Fatal(err)
	}
	return p
}
