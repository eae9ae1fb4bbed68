package proxy

import (
	"log/slog"
	"testing"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/data"
)

// withKeys gives the proxy of serveData other patterns.
func withKeys(t *testing.T, keys data.Config) func(*Config) {
	return func(c *Config) {
		keys.Addr = direct.Addr{Address: c.Data.Address()}
		if keys.Logger == nil {
			keys.Logger = slog.New(slog.DiscardHandler)
		}
		c.Data = data.Open(keys)
		t.Cleanup(c.Data.Close)
		if err := c.Data.AwaitCommands(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDataKeysStayOnTheBackend(t *testing.T) {
	redis, addr := serveData(t, withKeys(t, data.Config{LockKeys: []string{"*:lock", "lock:*"}, DataKeys: []string{"bull:*", "lock:stats"}}))
	c := dial(t, addr)
	c.exchange("SET a:lock t NX EX 600", "+OK",
		`EVAL "redis.call('rpush',KEYS[1],1) return redis.call('set',ARGV[1]..':lock','t')" 1 bull:active bull:1`, "+OK",
		"SET lock:stats 1", "+OK", "KEYS lock:*", "*1 $10 lock:stats")
	dial(t, redis.Addr).exchange("EXISTS a:lock", ":0", "EXISTS bull:1:lock lock:stats", ":2")
}
