package proxy

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/redlock/masters"
)

// scriptPeer is one of several proxies on the same master.
type scriptPeer struct {
	*Server
	*testConn
	stop func()
}

// startScriptPeer starts a proxy, and does not wait for its master. backend may be nil.
func startScriptPeer(t *testing.T, master string, backend *realredis.Server) scriptPeer {
	t.Helper()
	cfg := Config{Logger: slog.New(slog.DiscardHandler)}
	locks, err := masters.Open(masters.Config{Masters: []masters.Addr{{Address: master}}, Logger: cfg.Logger})
	if err != nil {
		t.Fatal(err)
	}
	closeLocks := sync.OnceFunc(locks.Close)
	t.Cleanup(closeLocks)
	if cfg.Locks = locks; backend != nil {
		cfg.Data = data.Open(data.Config{Addr: direct.Addr{Address: backend.Addr}, LockKeys: []string{"lock:*"}, Logger: cfg.Logger})
		t.Cleanup(cfg.Data.Close)
	}
	s, err := NewServer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	c := dial(t, start(t, s))
	return scriptPeer{s, c, func() {
		_ = c.Close()
		_ = s.Shutdown(context.Background()) // no command is in flight
		closeLocks()
	}}
}

// startScriptPeers returns two proxies that hear each other.
func startScriptPeers(t *testing.T, master, first, second *realredis.Server) (a, b scriptPeer) {
	t.Helper()
	a, b = startScriptPeer(t, master.Addr, first), startScriptPeer(t, master.Addr, second)
	for _, p := range []scriptPeer{a, b} {
		p.exchange(existsOf("unknown"), "*1 :0") // it waits for the subscriptions
	}
	return a, b
}

func existsOf(script string) string { return "SCRIPT EXISTS " + digestOf(script) }

// derivingScript needs its text for routing, so no marker on the backend covers it.
func derivingScript(id, padding int) string {
	return fmt.Sprintf("return ARGV[1] and redis.call('exists',ARGV[1]..'k') or %d --%s", id, strings.Repeat("x", padding))
}

func TestLoadedScriptsOutliveARollingRestart(t *testing.T) {
	t.Parallel()
	for _, withBackend := range []bool{false, true} {
		t.Run(fmt.Sprint("backend=", withBackend), func(t *testing.T) {
			t.Parallel()
			master := realredis.Run(t)
			var backend *realredis.Server
			if withBackend {
				backend = realredis.Run(t)
			}
			a, b := startScriptPeers(t, master, backend, backend)
			const scripts, padding = 40, 10_000 // several pages
			for i := range scripts {
				a.exchange(loadOf(derivingScript(i, padding)), "$40")
			}
			for _, old := range []scriptPeer{a, b} {
				old.stop()
				successor := startScriptPeer(t, master.Addr, backend)
				for i := range scripts {
					successor.exchange(evalSHAOf(derivingScript(i, padding), "0"), fmt.Sprint(":", i))
				}
			}
		})
	}
}

func TestFetchedScriptReachesANewBackend(t *testing.T) {
	t.Parallel()
	master, backend := realredis.Run(t), realredis.Run(t)
	a, b := startScriptPeers(t, master, backend, backend)
	script := derivingScript(1, 60_000)
	a.exchange("MULTI", "+OK", loadOf(script), "+QUEUED", "EXEC", "*1 $40")
	a.stop()
	restartBackend(t, backend, b.Server)
	startScriptPeer(t, master.Addr, backend).exchange("MULTI", "+OK", evalSHAOf(script, "0 job:"), "+QUEUED", "EXEC", "*1 :0")
}

func TestScriptFlushReachesEveryProxy(t *testing.T) {
	t.Parallel()
	master := realredis.Run(t)
	a, b := startScriptPeers(t, master, nil, nil)
	before, after := derivingScript(1, 0), derivingScript(2, 0)
	a.send(loadOf(before), "SCRIPT FLUSH", loadOf(after))
	a.want("$40", digestOf(before), "+OK", "$40", digestOf(after))
	a.stop()
	for _, p := range []scriptPeer{b, startScriptPeer(t, master.Addr, nil)} {
		p.exchange(evalSHAOf(before, "0"), "-NOSCRIPT", evalSHAOf(after, "0"), ":2")
	}
}

func TestNoRestartUndoesScriptFlush(t *testing.T) {
	t.Parallel()
	master, backend := realredis.Run(t), realredis.Run(t)
	a, b := startScriptPeers(t, master, backend, backend)
	loaded, evaluated := derivingScript(1, 0), derivingScript(2, 0)
	b.exchange(loadOf(loaded), "$40", evalOf(evaluated, "0"), ":2")
	a.exchange("SCRIPT FLUSH", "+OK")
	a.stop()
	restartBackend(t, backend, b.Server)
	for _, p := range []scriptPeer{b, startScriptPeer(t, master.Addr, backend)} {
		p.exchange(evalSHAOf(loaded, "0"), "-NOSCRIPT", evalSHAOf(evaluated, "0"), "-NOSCRIPT")
	}
}

func TestScriptFlushSparesAnotherBackendsProxies(t *testing.T) {
	t.Parallel()
	master, own, other := realredis.Run(t), realredis.Run(t), realredis.Run(t)
	a, b := startScriptPeers(t, master, own, other)
	script := derivingScript(1, 0)
	b.exchange(loadOf(script), "$40")
	a.exchange("SCRIPT FLUSH", "+OK")
	b.exchange(existsOf(script), "*1 :1")
	a.stop()
	startScriptPeer(t, master.Addr, own).exchange(evalSHAOf(script, "0"), "-NOSCRIPT")
}

func TestProxyCatchesUpOnScriptsAfterACut(t *testing.T) {
	t.Parallel()
	master := realredis.Run(t)
	var target atomic.Pointer[realredis.Server]
	target.Store(master)
	a, cut := startScriptPeer(t, master.Addr, nil), startScriptPeer(t, movableAddress(t, &target), nil)
	flushed, missed := derivingScript(1, 0), derivingScript(2, 0)
	a.exchange(loadOf(flushed), "$40")
	cut.awaitScript(flushed)

	target.Store(&realredis.Server{}) // it has no address
	master.Must("CLIENT KILL TYPE pubsub")
	realredis.Await(t, "only the other proxy subscribes again", func() bool {
		return strings.HasSuffix(sayAll(t, master.Addr, "PUBSUB SHARDNUMSUB redlock-proxy:scripts"), ":1\r\n")
	})
	a.exchange("SCRIPT FLUSH", "+OK", loadOf(missed), "$40")
	cut.exchange(existsOf(flushed), "*1 :1")

	target.Store(master)
	cut.awaitScript(missed)
	cut.exchange(existsOf(flushed), "*1 :0")
}

func (p scriptPeer) awaitScript(script string) {
	p.t.Helper()
	realredis.Await(p.t, "the proxy has the script", func() bool { return p.env.Scripts.Exists([]byte(digestOf(script))) })
}

func TestAProxyPassesItsScriptsOnBeforeItStops(t *testing.T) {
	t.Parallel()
	old, successor := startScriptPeers(t, realredis.Run(t), nil, nil)
	script := derivingScript(1, 0)
	old.scripts.Load([]byte(script)) // without sending it, as if the successor had yet to fetch it
	old.stop()
	successor.exchange(evalSHAOf(script, "0"), ":1")
}
