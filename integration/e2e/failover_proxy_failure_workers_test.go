package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// A worker acquires the lock of its own name, holds it for HOLD_MS, releases it, and pauses for
// PAUSE_MS. It repeats a command only if its library does. A program runs one worker for each of
// its arguments, and reads SENTINELS and PASSWORD as the Sentinel clients do.
//
// Two files in the directory SIGNALS control the workers. While "stop" exists, a worker whose name
// contains "holder" waits after its acquire, and any other waits before it. Once "finish" exists,
// each worker ends after its cycle. A worker prints its name and one of these events:
//
//	ok                         an acquire was granted or denied
//	error …                    an acquire or a release failed
//	release took 12ms          whatever its outcome
//	stopped with the lock
//	stopped without the lock
//	done

const (
	workerHold      = 20 * time.Millisecond
	workerPause     = 250 * time.Millisecond
	workersPerGroup = 4
)

// workers are the workers of all clients.
type workers struct {
	sentinelClients
	signals string
	stops   int // so far
}

// startWorkers returns when every worker has completed a cycle.
func startWorkers(t *testing.T, sentinels []string) *workers {
	w := &workers{sentinelClients: sentinelClients{}, signals: t.TempDir()}
	for version, module := range redissonModules {
		target := "../clients/java/" + module + "/target/"
		w.startProgram(t, strings.ReplaceAll(version, " ", ""), target+"classes/locks/redisson/Worker.class", sentinels,
			"java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "+target+"classes:"+target+"lib/* locks.redisson.Worker")
	}
	w.awaitProgress(t)
	return w
}

// workerNames returns a client's holders, who hold their lock when they stop, and its idlers, who do not.
func workerNames(client string) (names []string) {
	for i := range workersPerGroup {
		names = append(names, fmt.Sprint(client, "/holder-", i), fmt.Sprint(client, "/idler-", i))
	}
	return names
}

func (w *workers) startProgram(t *testing.T, client, installed string, sentinels []string, command string) {
	if _, err := os.Stat(installed); err != nil {
		missing(t, installed+", which go run ./clients/run -install makes")
	}
	args, names := strings.Fields(command), workerNames(client)
	process, err := harness.Start(args[0], append(args[1:], names...),
		"SENTINELS="+strings.Join(sentinels, ","), "PASSWORD="+sentinelClientPassword, "SIGNALS="+w.signals,
		fmt.Sprint("HOLD_MS=", workerHold.Milliseconds()), fmt.Sprint("PAUSE_MS=", workerPause.Milliseconds()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(process.Kill)
	for _, name := range names {
		w.sentinelClients[name] = process.Log
	}
}

// awaitProgress waits until every worker has begun and completed another acquire.
func (w *workers) awaitProgress(t *testing.T) {
	t.Helper()
	answered := map[string]int{}
	for name, output := range w.sentinelClients {
		answered[name] = strings.Count(output(), name+" ok")
	}
	for name, n := range answered {
		w.await(t, name, "ok", n+2)
	}
}

// stop returns when no worker has a command in flight, and reports who holds its lock.
func (w *workers) stop(t *testing.T) (holding map[string]bool) {
	t.Helper()
	writeTestFile(t, filepath.Join(w.signals, "stop"), "")
	w.stops++
	holding = map[string]bool{}
	for name := range w.sentinelClients {
		w.await(t, name, "stopped", w.stops)
		if w.events(name, "stopped")[w.stops-1] == "with the lock" {
			holding[name] = true
		}
	}
	return holding
}

func (w *workers) resume(t *testing.T) {
	t.Helper()
	if err := os.Remove(filepath.Join(w.signals, "stop")); err != nil {
		t.Fatal(err)
	}
}

// finish lets the stopped workers release their locks, and waits until they have ended.
func (w *workers) finish(t *testing.T) {
	t.Helper()
	writeTestFile(t, filepath.Join(w.signals, "finish"), "")
	w.resume(t)
	for name := range w.sentinelClients {
		w.await(t, name, "done", 1)
	}
}

// events returns the rest of each line in which a worker has reported an event.
func (w *workers) events(name, event string) (details []string) {
	line := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name+" "+event) + ` (.*)$`)
	for _, match := range line.FindAllStringSubmatch(w.sentinelClients[name](), -1) {
		details = append(details, match[1])
	}
	return details
}
