package deploy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"redlock-proxy/integration/internal/harness"
)

// A clientKind is a way to reach the proxies.
type clientKind struct {
	name string
	open func() *redis.Client
}

func clientKinds(dial func(ctx context.Context, network, address string) (net.Conn, error), password string, hasSentinel bool) []clientKind {
	kinds := []clientKind{
		{"pooled", func() *redis.Client {
			return redis.NewClient(&redis.Options{Addr: proxyService, Dialer: dial, Password: password})
		}},
		// This client connects for each command and repeats nothing, so it sees every gap of the Service.
		{"one-shot", func() *redis.Client {
			return redis.NewClient(&redis.Options{Addr: proxyService, Dialer: dial, Password: password,
				MaxRetries: -1, DialerRetries: 1, ConnMaxLifetime: time.Nanosecond})
		}},
	}
	if hasSentinel {
		kinds = append(kinds, clientKind{"sentinel", func() *redis.Client {
			return redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: []string{sentinelService}, Dialer: dial, Password: password})
		}})
	}
	return kinds
}

// A lockType has scripts that take the token and the TTL in milliseconds.
type lockType struct {
	name    string
	acquire string // returns nil if the lock is held; empty for SET NX
	isMine  string // a condition
}

func lockTypes() []lockType {
	return []lockType{
		{name: "string", isMine: "redis.call('get', KEYS[1]) == ARGV[1]"},
		{name: "hash", isMine: "redis.call('hexists', KEYS[1], ARGV[1]) == 1", acquire: `if redis.call('exists', KEYS[1]) == 1 then return nil end
			redis.call('hincrby', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], ARGV[2])`},
	}
}

// traffic holds locks against rivals, and acquires and releases others. Its history judges the replies.
type traffic struct {
	t       *testing.T
	history *history
	ttl     time.Duration
	ctx     context.Context // ends with the traffic
	cancel  context.CancelFunc
	running sync.WaitGroup
	workers []*worker
}

// startTraffic returns when every kind of client holds a lock of every type. control may be empty.
func startTraffic(t *testing.T, kinds []clientKind, ttl time.Duration, control string) *traffic {
	t.Helper()
	logging.Disable() // the history has the errors
	tr := &traffic{t: t, history: newHistory(), ttl: ttl}
	tr.ctx, tr.cancel = context.WithCancel(t.Context())
	if control != "" {
		tr.running.Go(func() { tr.watchControl(control) })
	}
	run := rand.Text()[:6]
	for _, lock := range lockTypes() {
		for i, kind := range kinds {
			held := fmt.Sprintf("%s:held:%s:%s", lock.name, kind.name, run)
			tr.start(kind, lock, held, forever)
			must(t, harness.Eventually(time.Minute, func() error { return tr.history.checkHeld(held) }))
			tr.start(kinds[(i+1)%len(kinds)], lock, held, forever) // the rival
			tr.start(kind, lock, fmt.Sprintf("%s:busy:%s", lock.name, run), 30*time.Millisecond)
		}
	}
	tr.awaitProgress()
	return tr
}

func (tr *traffic) start(kind clientKind, lock lockType, key string, hold time.Duration) {
	w := &worker{traffic: tr, id: len(tr.workers), kind: kind.name, client: kind.open(), lock: lock, key: key, hold: hold}
	tr.workers = append(tr.workers, w)
	tr.running.Go(w.run)
}

// watchControl records when a plain Redis is slow.
func (tr *traffic) watchControl(address string) {
	const prompt = 250 * time.Millisecond
	client := redis.NewClient(&redis.Options{Addr: address})
	defer func() { _ = client.Close() }()
	for pause(tr.ctx, 100*time.Millisecond) {
		sent := time.Now()
		// An error does not count, so that a broken control excuses nothing.
		if err := client.Incr(tr.ctx, "control").Err(); err == nil && time.Since(sent) > prompt {
			tr.history.machineWasSlow(period{sent, time.Now()})
		}
	}
}

// awaitProgress waits until every client has an answer to a new command.
func (tr *traffic) awaitProgress() {
	tr.t.Helper()
	began := time.Now()
	for _, w := range tr.workers {
		must(tr.t, harness.Eventually(2*time.Minute, func() error {
			if tr.history.lastServed(w.id).Before(began) {
				return fmt.Errorf("a %s client of %s is not served", w.kind, w.key)
			}
			return nil
		}))
	}
}

// outage allows errors and expired locks during a fault, and until every client is served again.
func (tr *traffic) outage(fault func()) {
	tr.t.Helper()
	began := time.Now()
	defer func() { tr.history.expectOutage(period{began, time.Now()}) }()
	fault()
	tr.awaitProgress()
}

// finish lets every holder renew once more, releases the locks, and reports what went wrong.
func (tr *traffic) finish() {
	tr.t.Helper()
	defer func() {
		tr.stop()
		tr.t.Log(tr.history.summary())
		for _, problem := range tr.history.problems() {
			tr.t.Error(problem)
		}
	}()
	if !tr.t.Failed() {
		tr.awaitProgress()
	}
}

func (tr *traffic) stop() {
	tr.cancel()
	tr.running.Wait()
}

// forever is longer than any test.
const forever = 24 * time.Hour

// A worker is one client of one lock.
type worker struct {
	*traffic
	id        int
	kind, key string
	client    *redis.Client
	lock      lockType
	hold      time.Duration
}

func (w *worker) run() {
	defer func() { _ = w.client.Close() }()
	for more := true; more; more = pause(w.ctx, 300*time.Millisecond) {
		token, sent := rand.Text(), time.Now()
		_, err := w.do(w.acquireCommand(token)...)
		if errors.Is(err, redis.Nil) {
			continue
		}
		if err == nil {
			w.history.granted(w.key, token, sent.Add(w.ttl))
			w.keep(token)
			w.history.releasing(w.key, token)
		}
		// A failed acquire may have taken effect. A release that the client repeats answers 0.
		_, _ = w.do(w.ifMine(token, "'del', KEYS[1]")...)
	}
}

// keep renews the lock until it is lost, or its time or the traffic ends.
func (w *worker) keep(token string) {
	end := time.Now().Add(w.hold)
	for pause(w.ctx, min(w.hold, time.Second)) && time.Now().Before(end) {
		sent := time.Now()
		reply, err := w.do(w.ifMine(token, "'pexpire', KEYS[1], ARGV[2]")...)
		if err != nil {
			continue
		}
		if reply != int64(1) {
			w.history.lost(w.key, token)
			return
		}
		w.history.granted(w.key, token, sent.Add(w.ttl))
	}
}

func (w *worker) acquireCommand(token string) []any {
	if w.lock.acquire == "" {
		return []any{"SET", w.key, token, "NX", "PX", w.ttl.Milliseconds()}
	}
	return []any{"EVAL", w.lock.acquire, 1, w.key, token, w.ttl.Milliseconds()}
}

func (w *worker) ifMine(token, call string) []any {
	return []any{"EVAL", fmt.Sprintf("if %s then return redis.call(%s) end return 0", w.lock.isMine, call), 1, w.key, token, w.ttl.Milliseconds()}
}

// do sends a command, also after the traffic's end, and records its outcome.
func (w *worker) do(command ...any) (any, error) {
	sent := time.Now()
	reply, err := w.client.Do(context.WithoutCancel(w.ctx), command...).Result()
	if err == nil || errors.Is(err, redis.Nil) {
		w.history.served(w.id, w.kind, sent)
	} else {
		w.history.failed(period{sent, time.Now()}, fmt.Sprintf("%s of %s by a %s client: %v", command[0], w.key, w.kind, err))
	}
	return reply, err
}
