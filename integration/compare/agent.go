package main

import (
	"bufio"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"time"

	"redlock-proxy/integration/compare/internal/history"
	"redlock-proxy/integration/internal/harness"
)

// An agent calls the lock libraries of one language, and has no workload or retry of its own. It
// listens on a Unix socket, and gives each connection a thread. A request is one line:
//
//	open CLIENT LIBRARY TTL_MS single|sentinel|cluster ADDRESS,...
//	acquire CLIENT KEY
//	release              (the lock that this connection has acquired last)
//	close CLIENT
//
// The answer is "yes", "no" if the lock was denied or no longer held, or "error" and a description.

const (
	// redissonTTL is Redisson's default lease. No library has a shorter TTL.
	redissonTTL = 30 * time.Second
	// usualTTL is Spring Integration's default. Most other libraries have none.
	usualTTL = time.Minute
)

type library struct {
	name      string
	language  string
	ttl       time.Duration
	prefix    string // what the library adds to a lock's name
	contended int    // how many keys its instances contend for
	release   history.ReleaseKind
}

// shedlockKeys is high, because a repeated release does harm only if it meets a rival's lock.
const shedlockKeys = 40

var libraries = []library{
	{"redisson", "java", redissonTTL, "", 6, history.ByToken},
	{"shedlock", "java", usualTTL, "job-lock:default:", shedlockKeys, history.ByDel},
	{"shedlock-safe", "java", usualTTL, "job-lock:default:", shedlockKeys, history.ByToken}, // with safeUpdate
	{"spring", "java", usualTTL, "registry:", 6, history.ByToken},
	{"redis-py", "python", usualTTL, "", 6, history.ByToken},
	{"redsync", "go", usualTTL, "", 6, history.ByToken},
	{"node-redlock", "node", usualTTL, "", 6, history.ByToken},
}

// agentCommands use the libraries that the suites in clients/ install.
var agentCommands = map[string]string{
	"java": "java -Xms512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1" +
		" -cp clients/java/plain/target/lib/*:clients/java/spring7/target/lib/* compare/agents/Agent.java",
	"python": "clients/python/.venv-redis8/bin/python compare/agents/agent.py",
	"node":   "node compare/agents/agent.mjs",
}

// agents serve all trials, and end with this process.
type agents struct {
	dir       string // of their sockets
	processes map[string]*harness.Process
}

func startAgents(dir string) (*agents, error) {
	a := &agents{dir: dir, processes: map[string]*harness.Process{}}
	for language, command := range agentCommands {
		words := strings.Fields(command)
		process, err := harness.Start(words[0], append(words[1:], a.socket(language)))
		if err != nil {
			return nil, err
		}
		a.processes[language] = process
	}
	return a, startRedsyncAgent(a.socket("go"))
}

func (a *agents) socket(language string) string { return filepath.Join(a.dir, language+".sock") }

// dial waits for an agent that is still starting.
func (a *agents) dial(language string) (*thread, error) {
	var conn net.Conn
	err := harness.Eventually(setupTimeout, func() (err error) {
		if process := a.processes[language]; process != nil && !process.Alive() {
			return fmt.Errorf("%w\n%s", harness.ErrEnded, process.Log())
		}
		conn, err = net.Dial("unix", a.socket(language))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s agent: %w", language, err)
	}
	return &thread{conn, bufio.NewReader(conn)}, nil
}

// thread is a connection to an agent.
type thread struct {
	conn    net.Conn
	answers *bufio.Reader
}

// call returns the agent's answer. After an error, the thread is unusable.
func (t *thread) call(deadline time.Time, request ...any) (string, error) {
	if err := t.conn.SetDeadline(deadline); err != nil {
		return "", err
	}
	if _, err := fmt.Fprintln(t.conn, request...); err != nil {
		return "", err
	}
	answer, err := t.answers.ReadString('\n')
	return strings.TrimSpace(answer), err
}

// require makes a request that must succeed.
func (t *thread) require(request ...any) error {
	answer, err := t.call(time.Now().Add(setupTimeout), request...)
	if err != nil {
		return fmt.Errorf("%v: %w", request, err)
	}
	if answer != history.Yes {
		return fmt.Errorf("%v: got %q", request, answer)
	}
	return nil
}

func (t *thread) close() { _ = t.conn.Close() }
