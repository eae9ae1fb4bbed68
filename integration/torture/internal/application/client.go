package application

import (
	"fmt"
	"strconv"
	"strings"

	"redlock-proxy/integration/internal/harness"
)

// cacheMode is a way to use a client-side cache.
type cacheMode struct {
	name     string
	tracking string // the arguments of CLIENT TRACKING
}

var (
	noCache    = cacheMode{name: "none"}
	optIn      = cacheMode{"optin", "ON OPTIN"}
	pooled     = cacheMode{name: "rueidis"}
	cacheModes = []cacheMode{noCache, {"default", "ON"}, optIn, {"bcast", "ON BCAST PREFIX value:"}, pooled}
)

// client is a Redis client with a cache. An error reply is an error.
type client interface {
	// get also reports whether the cache has answered.
	get(key string) (value int64, hit bool, err error)
	set(key string, value int64) error
	// acquire reports false for a null reply.
	acquire(command []string) (granted bool, err error)
	// release fails unless the reply is 1.
	release(command []string) error
	close()
}

func connect(addr string, mode cacheMode) (client, error) {
	if mode == pooled {
		return connectPool(addr)
	}
	return connectSingle(addr, mode)
}

// single is one RESP3 connection with its cache. It applies the invalidations that precede
// each reply, which is all that a client of one Redis needs.
type single struct {
	conn  *harness.Conn
	mode  cacheMode
	cache map[string]int64
}

func connectSingle(addr string, mode cacheMode) (client, error) {
	conn, err := harness.Dial(addr)
	if err != nil {
		return nil, err
	}
	c := &single{conn, mode, map[string]int64{}}
	if _, err = c.do("HELLO", "3"); err == nil && mode != noCache {
		err = c.expect("+OK", strings.Fields("CLIENT TRACKING "+mode.tracking)...)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *single) close() { _ = c.conn.Close() }

// do returns a reply as [harness.Conn] shows it. An error reply is an error.
func (c *single) do(args ...string) (string, error) {
	reply, err := c.conn.Do(args...)
	for err == nil && strings.HasPrefix(reply, `["invalidate" `) {
		c.invalidate(reply)
		reply, err = c.conn.Read()
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("%q: %w", args, err)
	case strings.HasPrefix(reply, "-"):
		return "", fmt.Errorf("%q: %s", args, reply)
	}
	return reply, nil
}

func (c *single) invalidate(push string) {
	for key := range c.cache {
		if push == `["invalidate" _]` || strings.Contains(push, strconv.Quote(key)) {
			delete(c.cache, key)
		}
	}
}

func (c *single) expect(want string, args ...string) error {
	got, err := c.do(args...)
	if err == nil && got != want {
		return fmt.Errorf("%q: got %s, want %s", args, got, want)
	}
	return err
}

func (c *single) get(key string) (value int64, hit bool, err error) {
	if value, hit = c.cache[key]; hit {
		return value, true, nil
	}
	if c.mode == optIn {
		if err := c.expect("+OK", "CLIENT", "CACHING", "YES"); err != nil {
			return 0, false, err
		}
	}
	reply, err := c.do("GET", key)
	if err != nil {
		return 0, false, err
	}
	if value, err = strconv.ParseInt(strings.Trim(reply, `"`), 10, 64); err == nil && c.mode != noCache {
		c.cache[key] = value
	}
	return value, false, err
}

func (c *single) set(key string, value int64) error {
	delete(c.cache, key)
	return c.expect("+OK", "SET", key, strconv.FormatInt(value, 10))
}

func (c *single) acquire(command []string) (granted bool, err error) {
	reply, err := c.do(command...)
	return err == nil && reply != "_", err
}

func (c *single) release(command []string) error { return c.expect(":1", command...) }
