package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	plainClient  = "no-retries"
	plainTimeout = 3 * time.Second // Redisson's default
)

// plainWorker is a worker without retries, like redlock-rb. It has one connection, and notices
// that it is closed only when a command fails. The next command then asks a Sentinel again.
type plainWorker struct {
	goSentinelClient // for its name and its output
	sentinel         string
	signals          string
	conn             *harness.Conn // nil after a failure
}

// startPlainWorker returns a function that returns the worker's output so far.
func startPlainWorker(t *testing.T, name string, sentinels []string, signals string) (output func() string) {
	w := &plainWorker{goSentinelClient: goSentinelClient{name: name}, sentinel: sentinels[0], signals: signals}
	var running sync.WaitGroup
	running.Go(func() { w.work(t.Context()) })
	t.Cleanup(running.Wait)
	return w.output
}

func (w *plainWorker) work(ctx context.Context) {
	defer w.disconnect()
	for n := 0; ctx.Err() == nil && !w.signaled("finish"); n++ {
		w.cycle(ctx, fmt.Sprint(w.name, "/token-", n))
	}
	w.report("done")
}

func (w *plainWorker) cycle(ctx context.Context, token string) {
	isHolder := strings.Contains(w.name, "holder")
	held := w.acquire(token)
	if isHolder {
		w.obeyStop(ctx, held)
	}
	if held {
		time.Sleep(workerHold)
		w.release(token)
	}
	time.Sleep(workerPause)
	if !isHolder {
		w.obeyStop(ctx, false)
	}
}

func (w *plainWorker) acquire(token string) bool {
	reply, err := w.call("SET", w.name, token, "NX", "PX", "600000")
	if err != nil {
		w.report("error in acquire: " + err.Error())
		return false
	}
	w.report("ok")
	return reply == "+OK"
}

func (w *plainWorker) release(token string) {
	began := time.Now()
	if _, err := w.call("EVAL", releaseScript, "1", w.name, token); err != nil {
		w.report("error in release: " + err.Error())
	}
	w.report(fmt.Sprintf("release took %dms", time.Since(began).Milliseconds()))
}

func (w *plainWorker) obeyStop(ctx context.Context, held bool) {
	switch {
	case !w.signaled("stop"):
		return
	case held:
		w.report("stopped with the lock")
	default:
		w.report("stopped without the lock")
	}
	for ctx.Err() == nil && w.signaled("stop") {
		time.Sleep(10 * time.Millisecond)
	}
}

func (w *plainWorker) signaled(file string) bool {
	_, err := os.Stat(filepath.Join(w.signals, file))
	return err == nil
}

// call sends a command once. It drops the connection after any failure.
func (w *plainWorker) call(args ...string) (reply string, err error) {
	if w.conn == nil {
		err = w.connect()
	}
	if err == nil {
		reply, err = callWithin(plainTimeout, w.conn, args...)
	}
	if err != nil {
		w.disconnect()
	}
	return reply, err
}

func (w *plainWorker) connect() error {
	addr, err := masterNamedBy(w.sentinel)
	if err != nil {
		return err
	}
	if w.conn, err = harness.Dial(addr); err != nil {
		return err
	}
	_, err = callWithin(plainTimeout, w.conn, "AUTH", sentinelClientPassword)
	return err
}

func (w *plainWorker) disconnect() {
	if w.conn != nil {
		_ = w.conn.Close()
		w.conn = nil
	}
}

// callWithin closes the connection if the reply is late. An error reply is an error.
func callWithin(timeout time.Duration, c *harness.Conn, args ...string) (string, error) {
	defer time.AfterFunc(timeout, func() { _ = c.Close() }).Stop()
	reply, err := c.Do(args...)
	if strings.HasPrefix(reply, "-") {
		return "", errors.New(reply)
	}
	return reply, err
}

// masterNamedBy returns the address to which a Sentinel sends clients.
func masterNamedBy(sentinel string) (string, error) {
	reply, err := harness.Do(sentinel, "SENTINEL", "get-master-addr-by-name", "mymaster")
	if err != nil {
		return "", err
	}
	var host, port string
	if _, err := fmt.Sscanf(reply, "[%q %q]", &host, &port); err != nil {
		return "", fmt.Errorf("the Sentinel at %s answers %s: %w", sentinel, reply, err)
	}
	return net.JoinHostPort(host, port), nil
}
