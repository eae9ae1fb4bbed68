package proxy

import (
	"bytes"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	upstream "redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/redlock/pubsub"
)

func TestKeyspaceSubscriptionIsReported(t *testing.T) {
	for command, want := range map[string]int{
		"SUBSCRIBE __keyevent@0__:expired": 1,
		"SUBSCRIBE __keyspace@3__:lock":    1,
		"PSUBSCRIBE __key*__:*":            1,
		"PSUBSCRIBE __keyspace@*":          1,
		"SUBSCRIBE __key*__:*":             0,
		"PSUBSCRIBE __keys:*":              0,
		"PSUBSCRIBE *":                     0,
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			s, _ := newTestServer(t, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
			newKeeper(t, s).do(command)
			newKeeper(t, s).do(command)
			if got := strings.Count(log.String(), "keyspace notifications"); got != want {
				t.Errorf("%s: logged %q, want %d warnings", command, &log, want)
			}
			status := newKeeper(t, s).do("REDLOCK STATUS")
			if got := strings.Count(status, strconv.Quote(strings.Fields(command)[1])); got != want {
				t.Errorf("%s: the status is %q, want %d warnings", command, status, want)
			}
		})
	}
}

func TestKeyspaceSubscriptionToDataKeysIsNotReported(t *testing.T) {
	s := &Server{data: data.Open(data.Config{Addr: upstream.Addr{Address: startRedis(t)}, LockKeys: []string{"lock:*"}, Logger: slog.New(slog.DiscardHandler)})}
	defer s.data.Close()
	for key, want := range map[string]bool{"cache:a": false, "cache:*": false, "lock:a": true, "lock:*": true, "*": true} {
		if got := s.expectsLockEvents(pubsub.Topic{Name: "__keyspace@0__:" + key, Pattern: true}); got != want {
			t.Errorf("%s: got %v, want %v", key, got, want)
		}
	}
}
