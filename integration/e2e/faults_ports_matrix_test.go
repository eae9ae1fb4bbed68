package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// portOutage is a deployment and the part of it that fails.
type portOutage struct {
	name                string
	backend             bool
	locksFail, dataFail bool
	slow                bool // only the long tier runs it
	cause               func(*portSite)
}

var portOutages = []portOutage{
	{name: "no backend, no quorum", locksFail: true, cause: (*portSite).loseQuorum},
	{name: "no quorum", backend: true, locksFail: true, cause: (*portSite).loseQuorum},
	{name: "backend killed", backend: true, dataFail: true, cause: func(s *portSite) { s.backend.Kill() }},
	{name: "replica frozen", backend: true, cause: func(s *portSite) { s.replica.Freeze() }},
	{name: "replica killed", backend: true, slow: true, cause: func(s *portSite) {
		s.replica.Kill()
		time.Sleep(1500 * time.Millisecond) // the proxies count the replicas again
	}},
	{name: "backend frozen", backend: true, dataFail: true, slow: true, cause: func(s *portSite) {
		s.backend.Freeze()
		time.Sleep(7 * time.Second) // until --data-timeout, this is only a stall
	}},
}

// portExchanges run on every port, on both sides, before and during every outage. KEY is a new key.
// ";" separates round trips, and "|" the commands of a pipeline. up and down match the replies
// while the key's side works or fails, where FAIL is that side's error.
var portExchanges = []struct{ name, commands, up, down string }{
	{"commands", "SET KEY t NX PX 60000; GET KEY; DEL KEY", `OK "t" :1`, `FAIL FAIL FAIL`},
	{"pipeline", "SET KEY t NX PX 60000 | PING | DEL KEY", `OK PONG :1`, `FAIL PONG FAIL`},
	{"transaction", "MULTI; SET KEY t PX 60000; EXEC", `OK QUEUED <OK>`, `OK (QUEUED FAIL|FAIL -EXECABORT)`},
	{"pipelined transaction", "MULTI | DEL KEY | EXEC", `OK QUEUED <:0>`, `OK (QUEUED FAIL|FAIL -EXECABORT)`},
	{"discard", "MULTI; DEL KEY; DISCARD", `OK QUEUED OK`, `OK (QUEUED|FAIL) OK`},
	{"watch", "WATCH KEY; MULTI; DEL KEY; EXEC", `OK OK QUEUED <:0>`, `FAIL OK (QUEUED FAIL|FAIL -EXECABORT)`},
	{"after a failed release", "WATCH lock:other | UNWATCH; WATCH KEY; MULTI; DEL KEY; EXEC", `\S+ OK OK OK QUEUED <:0>`, `\S+ OK FAIL OK (QUEUED FAIL|FAIL -EXECABORT)`},
	{"script", "SCRIPT LOAD return(redis.call('del',KEYS[1])) | EVAL return(redis.call('del',KEYS[1])) 1 KEY", `"\w{40}" :0`, `"\w{40}" FAIL`},
	{"script that uses no key", "EVAL return(1) 1 KEY", `:1`, `(:1|FAIL)`},
	{"probe for WAIT", "WAIT 0 0 | WAITAOF 0 0 0", `:\d (-ERR|<:\d :\d>)`, `:\d (-ERR|<:\d :\d>)`},
	{"publish", "PUBLISH KEY m", `:0`, `FAIL`},
	{"subscribe", "SUBSCRIBE KEY; PING", `<"subscribe" \S+ :1> <"pong" "">`, `<"subscribe" \S+ :1> <"pong" "">`},
}

// portSite is proxies with all three ports.
type portSite struct {
	masters          masters
	backend, replica *harness.Redis
	proxies          []sentinelProxy
	clusters         []string
}

func startPortSite(t *testing.T, o portOutage, proxies int, backendFlags ...string) *portSite {
	s := &portSite{masters: startMasters(t, 3)}
	var flags []string
	if o.backend {
		s.backend, s.replica = startReplicated(t, backendFlags...)
		flags = dataBackendFlags(s.backend)
	}
	for i := range proxies {
		s.clusters = append(s.clusters, freeAddr(t))
		s.proxies = append(s.proxies, startSentinelProxy(t, s.masters.addrs(), append(flags, "--cluster-listen", s.clusters[i])...))
	}
	for i, p := range s.proxies {
		if err := p.WaitReady(soon); err != nil {
			t.Fatal(err)
		}
		awaitNodes(t, dial(t, s.clusters[i]), s.clusters...)
	}
	return s
}

func (s *portSite) loseQuorum() {
	s.masters[0].Kill()
	s.masters[1].Kill()
	time.Sleep(1100 * time.Millisecond) // the lease of the migration phase expires
}

// fail causes an outage, and waits until the proxies have noticed a lost backend.
func (s *portSite) fail(t *testing.T, o portOutage) {
	if o.cause(s); o.dataFail {
		for _, p := range s.proxies {
			if s.backend.Alive() {
				awaitBackendDown(t, p.Proxy)
			} else {
				awaitBackendLost(t, p.Proxy, s.backend)
			}
		}
	}
}

func awaitBackendDown(t *testing.T, p *harness.Proxy) {
	t.Helper()
	awaitReplyWith(t, dial(t, p.Addr), "has been down", "REDLOCK", "STATUS")
}

// expectReplies runs commands in the notation of portExchanges. Errors are reduced to their codes,
// and arrays have angle brackets.
func expectReplies(t *testing.T, c *harness.Conn, commands, pattern string) {
	t.Helper()
	var replies []string
	for pipeline := range strings.SplitSeq(commands, ";") {
		sendTogether(t, c, pipeline)
		for command := range strings.SplitSeq(pipeline, "|") {
			reply, err := c.Read()
			if err != nil {
				t.Fatalf("%s: at %s: %v", commands, command, err)
			}
			if reply[0] == '-' {
				reply, _, _ = strings.Cut(reply, " ")
			}
			replies = append(replies, strings.NewReplacer("+", "", "$-1", "nil", "*-1", "nil", "[", "<", "]", ">").Replace(reply))
		}
	}
	if got := strings.Join(replies, " "); !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
		t.Errorf("%s: got %s, want %s", commands, got, pattern)
	}
}

func TestPortMatrix(t *testing.T) { runPortMatrix(t, false) }
func TestPortMatrixInSlowOutages(t *testing.T) {
	tier.Set(t, tier.Variants)
	runPortMatrix(t, true)
}

func runPortMatrix(t *testing.T, slow bool) {
	t.Parallel()
	for _, o := range portOutages {
		if o.slow != slow {
			continue
		}
		t.Run(o.name, func(t *testing.T) {
			t.Parallel()
			s := startPortSite(t, o, 1)
			p := s.proxies[0]
			t.Run("before", func(t *testing.T) { s.checkPorts(t, portOutage{backend: o.backend}) })
			watcher := dial(t, p.Addr)
			expect(t, watcher, "+OK", "WATCH", "lock:changed")
			do(t, p.Addr, "SET", "lock:changed", "t", "PX", "600000")
			events := dial(t, p.Addr)
			on(t, events, "SUBSCRIBE", "__keyspace@0__:data")
			s.fail(t, o)
			t.Run("during", func(t *testing.T) { s.checkPorts(t, o) })
			expectReplies(t, watcher, "MULTI; DEL lock:changed; EXEC", "OK QUEUED nil")
			if !o.dataFail {
				expect(t, events, `["pong" ""]`, "PING")
			}
			if strings.Contains(p.Log(), "migrat") {
				t.Error("the log blames a migration")
			}
		})
	}
}

func (s *portSite) checkPorts(t *testing.T, o portOutage) {
	named, _ := awaitLeader(t, s.proxies)
	for port, addr := range map[string]string{"client": s.proxies[0].Addr, "sentinel": named.Addr, "cluster": s.clusters[0]} {
		t.Run(port, func(t *testing.T) {
			checkSide(t, addr, "lock", o.locksFail, "-UNAVAILABLE")
			if o.backend {
				checkSide(t, addr, "data", o.dataFail, "-LOADING")
			}
			if o.backend && !o.locksFail && s.replica.Alive() {
				expectReplies(t, dial(t, addr), "GET data; SET lock:w t NX PX 60000 | WAIT 1 0; DEL lock:w | WAIT 1 0", `\S+ OK :1 :1 :1`)
			}
		})
	}
}

func checkSide(t *testing.T, addr, side string, fails bool, code string) {
	for _, e := range portExchanges {
		t.Run(side+"/"+e.name, func(t *testing.T) {
			c, key, want := dial(t, addr), side+":"+t.Name(), e.up
			if fails {
				want = strings.ReplaceAll(e.down, "FAIL", code)
			}
			expectReplies(t, c, strings.ReplaceAll(e.commands, " KEY", " "+key), want)
			if e.name == "subscribe" && !fails {
				do(t, addr, "PUBLISH", key, "m")
				if got, err := c.Read(); got != fmt.Sprintf(`["message" %q "m"]`, key) {
					t.Errorf("got %s, %v; want the message", got, err)
				}
			}
		})
	}
}

func TestReplyWithheldWithoutAQuorumBlamesTheQuorum(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	s := &portSite{masters: startMasters(t, 3), backend: startRedis(t)}
	p := startProxy(t, s.masters, dataBackendFlags(s.backend)...)
	c, backend := dial(t, p.Addr), dial(t, s.backend.Addr())
	awaitReplyWith(t, c, "Locks are on", "REDLOCK", "MOVE", "DATA")
	c.Queue("BLPOP", "lock:list", "0")
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	awaitReplyWith(t, backend, "blocked_clients:1", "INFO", "clients")
	s.loseQuorum()
	expect(t, backend, ":1", "LPUSH", "lock:list", "x")
	// The pop has run, so a bare disconnect would make some clients repeat it.
	expectNext(t, c, closingError)
	expectDisconnect(t, c)
	awaitReplyWith(t, dial(t, p.Addr), "the quorum was lost", "REDLOCK", "FAILURES")
}
