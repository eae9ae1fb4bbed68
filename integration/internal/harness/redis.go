package harness

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// startTimeout bounds the start of a server on a busy machine.
const startTimeout = time.Minute

// Redis is one redis-server on a port of its own.
type Redis struct {
	*Process
	Port     int
	User     string // empty: default
	Password string // empty: none
	program  string
	args     []string
	env      []string
}

// StartRedis starts a redis-server that persists nothing and waits until it
// answers. Its files, if extra arguments make it write any, go to dir.
func StartRedis(dir string, extra ...string) (*Redis, error) {
	return StartRedisWith(nil, dir, extra...)
}

// DenyOptionalCommands returns the arguments for a master that denies every optional command.
func DenyOptionalCommands() []string {
	return strings.Fields("--user default on nopass ~* &* +@all -client -config|get -msetnx -strlen -hstrlen -getrange")
}

// StartRedisWith is StartRedis with more environment.
func StartRedisWith(env []string, dir string, extra ...string) (*Redis, error) {
	return startServer("redis-server", env, dir, extra)
}

// StartRedisProgram is StartRedisWith for another program than the redis-server on PATH.
func StartRedisProgram(program string, env []string, dir string, extra ...string) (*Redis, error) {
	return startServer(program, env, dir, extra)
}

// StartBackend is StartRedis for a data backend, which may be older than a master can be.
// TEST_BACKEND_SERVER selects its program.
func StartBackend(dir string, extra ...string) (*Redis, error) {
	return startServer(cmp.Or(os.Getenv("TEST_BACKEND_SERVER"), "redis-server"), nil, dir, extra)
}

// StartKvrocks is StartBackend for Kvrocks, which has other settings.
func StartKvrocks(program, dir string) (*Redis, error) {
	return startOnFreePort(program, nil, dir, []string{"--workers", "2", "--log-dir", "stdout"})
}

// StartRedisFromFile starts a redis-server whose only settings are those of a file, which has to
// make it listen on that port.
func StartRedisFromFile(file string, port int) (*Redis, error) {
	r := &Redis{Port: port, program: "redis-server", args: []string{file}}
	return r, r.Start()
}

func startServer(program string, env []string, dir string, extra []string) (*Redis, error) {
	return startOnFreePort(program, env, dir, append([]string{"--save", "", "--appendonly", "no", "--loglevel", "warning"}, extra...))
}

func startOnFreePort(program string, env []string, dir string, settings []string) (*Redis, error) {
	port, err := FreePort()
	if err != nil {
		return nil, err
	}
	r := &Redis{Port: port, program: program, env: env}
	r.args = append([]string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir}, settings...)
	if err := r.Start(); err != nil {
		return nil, err
	}
	return r, nil
}

// SetPassword makes the server ask for a password, until it is restarted.
func (r *Redis) SetPassword(password string) error {
	reply, err := Do(r.Addr(), "CONFIG", "SET", "requirepass", password)
	if err == nil && reply != "+OK" {
		err = errors.New(reply)
	}
	r.Password = password
	return err
}

// Dial connects to the server.
func (r *Redis) Dial() (*Conn, error) {
	c, err := Dial(r.Addr())
	if err != nil || r.Password == "" {
		return c, err
	}
	login := []string{"AUTH", r.Password}
	if r.User != "" {
		login = []string{"AUTH", r.User, r.Password}
	}
	if reply, err := c.Do(login...); err != nil || reply != "+OK" {
		c.Close()
		return nil, fmt.Errorf("AUTH: %s, %w", reply, err)
	}
	return c, nil
}

// Addr is the server's address.
func (r *Redis) Addr() string { return LocalAddr(r.Port) }

// Start starts the server again on the same port after it was killed. It is
// empty then, unless it was told to persist.
func (r *Redis) Start() error {
	process, err := Start(r.program, r.args, r.env...)
	if err != nil {
		return err
	}
	r.Process = process
	if err := r.waitUntilUp(); err != nil {
		process.Kill()
		return fmt.Errorf("redis-server on port %d: %w\n%s", r.Port, err, process.Log())
	}
	return nil
}

func (r *Redis) waitUntilUp() error {
	return Eventually(startTimeout, func() error {
		if !r.Alive() {
			return ErrEnded
		}
		reply, err := Do(r.Addr(), "PING")
		// A server with a password is up when it asks for it.
		if err == nil && reply != "+PONG" && !strings.HasPrefix(reply, "-NOAUTH") {
			err = errors.New(reply)
		}
		return err
	})
}

// Restart kills the server and starts it again at once.
func (r *Redis) Restart() error {
	r.Kill()
	return r.Start()
}

// Stop shuts the server down cleanly, so that it saves what it was told to persist.
func (r *Redis) Stop() error {
	r.Signal(syscall.SIGTERM)
	code, err := r.Wait(startTimeout)
	if err == nil && code != 0 {
		err = fmt.Errorf("redis-server on port %d: exit code %d\n%s", r.Port, code, r.Log())
	}
	return err
}

// Freeze stops the server with SIGSTOP: its port accepts and answers nothing.
func (r *Redis) Freeze() { r.Signal(syscall.SIGSTOP) }
