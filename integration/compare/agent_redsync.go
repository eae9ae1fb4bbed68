package main

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"redlock-proxy/integration/compare/internal/history"
)

type redsyncClient struct {
	redis redis.UniversalClient
	ttl   time.Duration
}

// redsyncThread serves one connection of the agent for redsync.
type redsyncThread struct {
	clients *sync.Map // of redsyncClient, by name
	lock    *redsync.Mutex
}

// startRedsyncAgent runs the agent in this process.
func startRedsyncAgent(socket string) error {
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	logging.Disable()
	go func() {
		var clients sync.Map
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go (&redsyncThread{clients: &clients}).serve(conn)
		}
	}()
	return nil
}

func (t *redsyncThread) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if _, err := fmt.Fprintln(conn, redsyncAnswer(t.run(strings.Fields(lines.Text())))); err != nil {
			return
		}
	}
}

func redsyncAnswer(err error) string {
	var taken *redsync.ErrTaken
	switch {
	case err == nil:
		return history.Yes
	case errors.As(err, &taken), errors.Is(err, redsync.ErrLockAlreadyExpired):
		return history.No
	}
	return "error " + strings.Join(strings.Fields(err.Error()), " ")
}

func (t *redsyncThread) run(words []string) error {
	switch words[0] {
	case "open":
		ttl, err := time.ParseDuration(words[3] + "ms")
		if err == nil {
			t.clients.Store(words[1], redsyncClient{openGoRedis(clientMode(words[4]), strings.Split(words[5], ",")), ttl})
		}
		return err
	case "acquire":
		stored, _ := t.clients.Load(words[1])
		client := stored.(redsyncClient)
		t.lock = redsync.New(goredis.NewPool(client.redis)).NewMutex(words[2], redsync.WithExpiry(client.ttl))
		return t.lock.TryLock()
	case "release":
		_, err := t.lock.Unlock()
		return err
	case "close":
		stored, _ := t.clients.LoadAndDelete(words[1])
		_ = stored.(redsyncClient).redis.Close() // fails for connections that the fault has closed
		return nil
	}
	return fmt.Errorf("unknown request %s", words[0])
}

func openGoRedis(mode clientMode, addresses []string) redis.UniversalClient {
	switch mode {
	case sentinelMode:
		return redis.NewFailoverClient(&redis.FailoverOptions{MasterName: masterName, SentinelAddrs: addresses})
	case clusterMode:
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses})
	default:
		return redis.NewClient(&redis.Options{Addr: addresses[0]})
	}
}
