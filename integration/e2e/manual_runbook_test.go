package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	operationsPage = "../../docs/operations.md"
	securityPage   = "../../docs/security.md"
	mastersLoop    = "for host in redis-1"
	proxiesLoop    = "for host in proxy-1"
)

// runbooks are the pages whose commands the tests in this file run on the shipped files.
var runbooks = []string{
	operationsPage, securityPage,
	"../../docs/troubleshooting.md", "../../docs/monitoring.md", "../../docs/deployment.md", "../../docs/upgrading.md",
}

// notCommands are the starts of the runbooks' blocks that show a file or a log. See notRun for their tests.
var notCommands = []string{"user ", "appendonly yes", "maxslewrate", "time="}

// runbookBlocks are the blocks of a page that a test has not taken yet.
type runbookBlocks []block

func commandsOf(t *testing.T, page string) *runbookBlocks {
	t.Helper()
	return new(runbookBlocks(slices.DeleteFunc(blocksOf(t, page), func(b block) bool {
		return slices.ContainsFunc(notCommands, func(start string) bool { return strings.HasPrefix(b.lines[0], start) })
	})))
}

// take removes and returns the first block whose first line contains text.
func (r *runbookBlocks) take(t *testing.T, text string) block {
	t.Helper()
	i := slices.IndexFunc(*r, func(b block) bool { return strings.Contains(b.lines[0], text) })
	if i < 0 {
		t.Fatalf("the page has no block with %q", text)
	}
	b := (*r)[i]
	*r = slices.Delete(*r, i, i+1)
	return b
}

// logIn runs the export command of operations.md, to which the other pages link.
func (s *runbookSite) logIn() {
	s.t.Helper()
	s.play(s.proxies[0], commandsOf(s.t, operationsPage).take(s.t, "export "))
}

// playRest runs the remaining blocks on the first proxy's host.
func (s *runbookSite) playRest(blocks *runbookBlocks) {
	s.t.Helper()
	for _, b := range *blocks {
		s.play(s.proxies[0], b)
	}
}

// playLoop runs a restart loop, which must reach every host.
func (s *runbookSite) playLoop(loop block, unit string, hosts ...string) {
	s.t.Helper()
	s.remote = nil
	s.play(s.proxies[0], loop)
	var want []string
	for _, host := range hosts {
		want = append(want, host+" systemctl restart "+unit)
	}
	if !slices.Equal(s.remote, want) {
		s.t.Fatalf("the loop has run %q, want %q", s.remote, want)
	}
}

func (s *runbookSite) dial(h *proxyHost, password string) *harness.Conn {
	s.t.Helper()
	c := dial(s.t, h.Addr)
	expect(s.t, c, "+OK", "AUTH", password)
	return c
}

// addSampleLocks creates the locks and the overrun that the pages show.
func (s *runbookSite) addSampleLocks() {
	t := s.t
	t.Helper()
	c := s.dial(s.proxies[0], runbookPassword)
	expect(t, c, "+OK", "CLIENT", "SETNAME", "worker-7")
	expect(t, c, "+OK", acquire("job:sync", "token", "1000")...)
	eventually(t, soon, func() error {
		if listing := on(t, c, "REDLOCK", "LOCKS"); !strings.Contains(listing, "keys: 0") {
			return fmt.Errorf("the lock has not expired: %s", listing)
		}
		return nil
	})
	expect(t, c, ":0", "DELEX", "job:sync", "IFEQ", "token")
	expect(t, c, "+OK", acquire("job:report", "token-from-get", "600000")...)
	expect(t, c, ":1", "EVAL", reentrantLock, "1", "order:7777", "owner-from-hkeys", "600000")
}

// TestRunbookCommands runs the pages whose commands restart nothing.
func TestRunbookCommands(t *testing.T) {
	t.Parallel()
	s := startRunbookSite(t)
	s.addSampleLocks()
	for _, page := range runbooks {
		if page == operationsPage || page == securityPage {
			continue
		}
		s.exports = ""
		if filepath.Base(page) != "troubleshooting.md" { // which has its own export command
			s.logIn()
		}
		s.playRest(commandsOf(t, page))
	}
}

func TestRunbookRestartsTheMasters(t *testing.T) {
	t.Parallel()
	s := startRunbookSite(t)
	s.logIn()
	expect(t, s.dial(s.proxies[0], runbookPassword), "+OK", acquire("held", "mine", "600000")...)
	s.playLoop(commandsOf(t, operationsPage).take(t, mastersLoop), "redis-server", "redis-1", "redis-2", "redis-3")
	expect(t, s.dial(s.proxies[1], runbookPassword), ":1", "DELEX", "held", "IFEQ", "mine")
}

// TestRunbookChangesTheMasters runs all of operations.md except its two restart loops.
func TestRunbookChangesTheMasters(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	s := startRunbookSite(t)
	blocks := commandsOf(t, operationsPage)
	blocks.take(t, mastersLoop)
	blocks.take(t, proxiesLoop)
	replace, addAndRemove := blocks.take(t, "masters replace"), blocks.take(t, "masters add")
	s.playRest(blocks)
	expect(t, s.dial(s.proxies[0], runbookPassword), "+OK", acquire("held", "mine", "600000")...)

	var listed []string
	for _, name := range []string{"redis-1", "redis-2", "redis-3", "redis-4", "redis-5"} {
		if s.masters[name] == nil {
			s.masters[name] = startShippedMaster(t, runbookMastersPassword)
		}
		listed = append(listed, s.masters[name].Addr())
	}
	s.addSettings("REDLOCK_MASTERS=" + strings.Join(listed, ","))
	s.restartWithoutDraining()
	s.awaitOKToStop()
	s.play(s.proxies[0], replace)
	for _, command := range addAndRemove.lines {
		s.awaitOKToStop()
		s.shell(s.proxies[0], command)
	}
	s.masters["redis-2"].Kill()
	s.masters["redis-3"].Kill()
	expect(t, s.dial(s.proxies[1], runbookPassword), ":1", "DELEX", "held", "IFEQ", "mine")
}

// loginTraffic is a set of clients that log in anew for each lock, so that they notice any rejected password.
type loginTraffic struct {
	mu       sync.RWMutex // held for reading during a cycle
	password string
}

// startLoginTraffic runs the clients until stop is called. Any error fails the test.
func startLoginTraffic(t *testing.T, addr string) (traffic *loginTraffic, stop func()) {
	t.Helper()
	traffic = &loginTraffic{password: runbookPassword}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for client := range 4 {
		clients.Go(func() {
			cycles := 0
			for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
				if err := traffic.cycle(addr, fmt.Sprint("lock:", client), fmt.Sprint("token-", cycles)); err != nil {
					t.Errorf("client %d, after %d locks: %v", client, cycles, err)
					return
				}
				cycles++
			}
			t.Logf("client %d has logged in for %d locks", client, cycles)
		})
	}
	stop = func() {
		cancel()
		clients.Wait()
	}
	t.Cleanup(stop)
	return traffic, stop
}

func (l *loginTraffic) cycle(addr, key, token string) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	c, err := harness.Dial(addr)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	for _, step := range []struct {
		command []string
		want    string
	}{
		{[]string{"AUTH", l.password}, "+OK"},
		{acquire(key, token, "60000"), "+OK"},
		{[]string{"DELEX", key, "IFEQ", token}, ":1"},
	} {
		got, err := c.Do(step.command...)
		if err != nil {
			return fmt.Errorf("%s: %w", step.command[0], err)
		}
		if got != step.want {
			return fmt.Errorf("%s: got %s, want %s", step.command[0], got, step.want)
		}
	}
	return nil
}

// use returns when no client uses the previous password any more.
func (l *loginTraffic) use(password string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.password = password
}

// reloadUsers calls step on every proxy's host, and waits for the log line that the manual names.
func (s *runbookSite) reloadUsers(step func(*proxyHost)) {
	const reloaded = "msg=reloaded what=users changed=true"
	for _, h := range s.proxies {
		before := strings.Count(h.Log(), reloaded)
		step(h)
		eventually(s.t, soon, func() error {
			if strings.Count(h.Log(), reloaded) == before {
				return fmt.Errorf("%s has not logged %q", h.name, reloaded)
			}
			return nil
		})
	}
}

// TestRunbookRotatesThePasswordUnderTraffic runs security.md. It rotates twice, because only the
// first rotation restarts the proxies. HAProxy then moves the clients to the second proxy and back.
func TestRunbookRotatesThePasswordUnderTraffic(t *testing.T) {
	tier.Set(t, tier.Variants) // waits for two drains of 15 s
	t.Parallel()
	s := startRunbookSite(t)
	s.logIn()
	blocks := commandsOf(t, securityPage)
	acceptBoth, settings := blocks.take(t, "old=$(cat password)"), blocks.take(t, "REDLOCK_ACLFILE=")
	check, removeOld := blocks.take(t, "password.new)\" redis-cli"), blocks.take(t, "mv password.new")
	_, balancer := startHAProxy(t, [3]*harness.Proxy{s.proxies[0].Proxy, s.proxies[1].Proxy})
	traffic, stopTraffic := startLoginTraffic(t, balancer)

	old := runbookPassword
	for _, password := range []string{"second-secret", "third-secret"} {
		for _, h := range s.proxies {
			writeFile(t, h.path("password.new"), password+"\n")
			s.play(h, acceptBoth)
		}
		if old == runbookPassword {
			s.addSettings(settings.script())
			s.playLoop(commandsOf(t, operationsPage).take(t, proxiesLoop), "redlock-proxy", "proxy-1", "proxy-2")
		} else {
			s.reloadUsers(func(h *proxyHost) { s.shell(h, "systemctl reload redlock-proxy") })
		}
		var loggedIn []*harness.Conn
		for _, h := range s.proxies {
			s.play(h, check)
			loggedIn = append(loggedIn, s.dial(h, old))
		}
		traffic.use(password)
		s.reloadUsers(func(h *proxyHost) { s.play(h, removeOld) })
		for i, h := range s.proxies {
			expect(t, loggedIn[i], "+PONG", "PING")
			noError(t, h.WaitReady(soon))
			noError(t, traffic.cycle(h.Addr, "lock:direct", h.name+password))
			if got := do(t, h.Addr, "AUTH", old); !strings.HasPrefix(got, "-WRONGPASS") {
				t.Errorf("%s answers the old password with %s", h.name, got)
			}
		}
		old = password
	}
	stopTraffic()

	// The remaining commands show that the runbooks' login still works, also after a restart.
	s.installCertificates()
	s.addSettings(blocks.take(t, "REDLOCK_TLS_PORT=").script())
	s.restartWithoutDraining()
	s.playRest(blocks)
}

func (s *runbookSite) installCertificates() {
	for _, h := range s.proxies {
		ca, err := harness.NewAuthority(h.etc, "ca")
		noError(s.t, err)
		for _, name := range []string{"proxy", "client"} {
			pair, err := ca.Issue(name, time.Now().Add(time.Hour))
			noError(s.t, err)
			writeFile(s.t, h.path(name+".crt"), read(s.t, pair.Cert))
			writeFile(s.t, h.path(name+".key"), read(s.t, pair.Key))
		}
	}
}
