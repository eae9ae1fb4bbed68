package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// A set writer is a client with default settings. It adds each line of its input to the set KEY, and
// prints "ok" or "error …" for it. Asynchronous libraries do not wait for the previous reply.
// It connects to ADDRESS, which is a Sentinel unless MASTER_NAME is empty.

type writerLibrary struct {
	name               string
	queues             bool   // it keeps commands while it is disconnected
	installed, command string // empty for go-redis, which runs in this process
}

var writerLibraries = []writerLibrary{
	{"ioredis 5", true, "../clients/node/node_modules", "node ../clients/node/backend-outage.js ioredis"},
	{"ioredis 6", true, "../clients/node/node_modules", "node ../clients/node/backend-outage.js ioredis6"},
	{"node-redis 5", true, "../clients/node/node_modules", "node ../clients/node/backend-outage.js redis"},
	{"node-redis 6", true, "../clients/node/node_modules", "node ../clients/node/backend-outage.js redis6"},
	{"Lettuce", true, "../clients/java/plain/target/classes/locks/plain/BackendOutage.class",
		"java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp ../clients/java/plain/target/classes:../clients/java/plain/target/lib/* locks.plain.BackendOutage"},
	{"redis-py", false, "../clients/python/.venv-redis8", "../clients/python/.venv-redis8/bin/python ../clients/python/backend_outage.py"},
	{name: "go-redis"},
}

// writerRoute is a way to the data backend.
type writerRoute struct{ name, address, masterName string }

type setWriter struct {
	key  string
	add  func(member int)
	sent int

	mu     sync.Mutex // guards the outcomes below
	added  int
	errors []string
}

// startSetWriter returns once the client has written its first member.
func startSetWriter(t *testing.T, library writerLibrary, route writerRoute) *setWriter {
	t.Helper()
	w := &setWriter{key: library.name + " " + route.name}
	if library.command == "" {
		w.startGoRedis(t, route)
	} else {
		w.startProgram(t, library, route)
	}
	w.send()
	if _, errs := w.outcomes(t); len(errs) > 0 {
		t.Fatalf("%s: %q", w.key, errs)
	}
	return w
}

func (w *setWriter) startProgram(t *testing.T, library writerLibrary, route writerRoute) {
	if _, err := os.Stat(library.installed); err != nil {
		missing(t, library.installed+", which go run ./clients/run -install makes")
	}
	env := []string{"ADDRESS=" + route.address, "MASTER_NAME=" + route.masterName, "KEY=" + w.key}
	w.add = startLineProgram(t, w.key, strings.Fields(library.command), env, w.record)
}

// startLineProgram passes each line that a program prints to record. It returns a function that
// writes a number as a line of the program's input.
func startLineProgram(t *testing.T, name string, command, env []string, record func(line string)) func(int) {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = append(os.Environ(), env...)
	var log strings.Builder
	output, printed := io.Pipe()
	cmd.Stdout, cmd.Stderr = printed, &log
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // the test's context has killed it
		if _ = printed.Close(); t.Failed() && log.Len() > 0 {
			t.Logf("%s:\n%s", name, tail(log.String(), 10))
		}
	})
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			record(lines.Text())
		}
	}()
	return func(n int) {
		if _, err := fmt.Fprintln(input, n); err != nil {
			t.Errorf("%s has exited: %v", name, err)
		}
	}
}

func (w *setWriter) startGoRedis(t *testing.T, route writerRoute) {
	var client *redis.Client
	if route.masterName == "" {
		client = redis.NewClient(&redis.Options{Addr: route.address})
	} else {
		client = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: route.masterName, SentinelAddrs: []string{route.address}})
	}
	t.Cleanup(func() { _ = client.Close() })
	w.add = func(member int) {
		go func() {
			if err := client.SAdd(t.Context(), w.key, member).Err(); err != nil {
				w.record("error " + err.Error())
			} else {
				w.record("ok")
			}
		}()
	}
}

func (w *setWriter) send() {
	w.sent++
	w.add(w.sent)
}

func (w *setWriter) record(line string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if line == "ok" {
		w.added++
	} else if text, failed := strings.CutPrefix(line, "error "); failed {
		w.errors = append(w.errors, text)
	}
}

// outcomes waits until every command has succeeded or failed.
func (w *setWriter) outcomes(t *testing.T) (added int, errs []string) {
	t.Helper()
	eventually(t, 2*time.Minute, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if added, errs = w.added, slices.Clone(w.errors); added+len(errs) < w.sent {
			return fmt.Errorf("%s has finished %d of %d commands", w.key, added+len(errs), w.sent)
		}
		return nil
	})
	return added, errs
}
