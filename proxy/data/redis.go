package data

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/pubsub"
)

// Config says where the data is, and which keys are locks.
type Config struct {
	Addr     dial.Addr
	LockKeys []string // patterns, as those of KEYS
	Logger   *slog.Logger
}

// Redis is the server that has what is no lock. It is looked at all the time, to know
// whether it answers and which commands it has.
type Redis struct {
	cfg    Config
	bus    *pubsub.Bus
	cancel context.CancelFunc
	ended  sync.WaitGroup

	probed     chan struct{} // closed once the first attempt to load the table has ended
	markProbed func()

	table   atomic.Pointer[table]
	version atomic.Pointer[string]
	trying  atomic.Bool // somebody sees whether it is back
	strays  strays
	lanes   int64 // how many there are for each database

	mu     sync.Mutex
	why    string // it does not answer; empty if it does
	since  time.Time
	shared map[lane]*Conn
}

// Open begins to look at the server. It need not be there.
func Open(cfg Config) *Redis {
	ctx, cancel := context.WithCancel(context.Background())
	begun := time.Now()
	r := &Redis{cfg: cfg, cancel: cancel, since: begun, shared: map[lane]*Conn{}, lanes: int64(runtime.GOMAXPROCS(0))}
	r.probed = make(chan struct{})
	r.markProbed = sync.OnceFunc(func() { close(r.probed) })
	r.bus = pubsub.Open([]dial.Addr{cfg.Addr}, 0, func() time.Duration { return time.Since(begun) }, cfg.Logger)
	r.ended.Go(func() {
		dial.Again(ctx, func() time.Duration {
			begun := time.Now()
			if err := r.look(ctx); ctx.Err() == nil {
				r.tried(err)
			}
			r.markProbed()
			return time.Since(begun)
		})
	})
	return r
}

// Close ends that, and the subscriptions.
func (r *Redis) Close() {
	r.cancel()
	r.bus.Close()
	r.ended.Wait()
}

// AwaitCommands waits for the first attempt to load the server's command table,
// which [Redis.Describe] needs. Without a table it returns a LOADING error.
func (r *Redis) AwaitCommands() error {
	if r.table.Load() != nil {
		return nil
	}
	select {
	case <-r.probed:
	case <-time.After(dial.Timeout):
	}
	if r.table.Load() == nil {
		return r.unreachable(errors.New("no connection since the proxy started"))
	}
	return nil
}

// Bus carries the messages that are published there.
func (r *Redis) Bus() *pubsub.Bus { return r.bus }

// Version is that of the server. As long as it is not known that is an old one, so that
// clients do without what is new.
func (r *Redis) Version() string {
	if v := r.version.Load(); v != nil {
		return *v
	}
	return "7.0.0"
}

// open connects and logs in.
func (r *Redis) open(ctx context.Context) (net.Conn, error) {
	conn, err := dial.Open(ctx, &r.cfg.Addr)
	if err != nil {
		return nil, err
	}
	c := dial.Conn{Conn: conn}
	if err := c.Login(&r.cfg.Addr, 0); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, conn.SetDeadline(time.Time{})
}

// look learns which commands the server has, and returns when it does not answer any more.
func (r *Redis) look(ctx context.Context) error {
	conn, err := r.open(ctx)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	defer conn.Close()
	c := dial.Conn{Conn: conn}
	conn.SetDeadline(time.Now().Add(dial.Timeout))
	replies, err := c.Do([]string{"COMMAND"}, []string{"INFO", "server"})
	if err != nil {
		return err
	}
	r.table.Store(tableOf(replies[0]))
	if _, v, ok := strings.Cut(replies[1].Text, "redis_version:"); ok {
		v, _, _ = strings.Cut(v, "\r\n")
		r.version.Store(&v)
	}
	r.retire()
	r.markProbed()
	for r.tried(nil); ; dial.Pause(ctx, dial.AnswerTimeout) {
		conn.SetDeadline(time.Now().Add(dial.AnswerTimeout))
		if _, err := c.Do([]string{"PING"}); err != nil {
			return err
		}
	}
}

// begin says whether a client may try to connect: while the server is down one at a time
// does, so that the others have their error at once.
func (r *Redis) begin() error {
	r.mu.Lock()
	why := r.why
	r.mu.Unlock()
	if why != "" && !r.trying.CompareAndSwap(false, true) {
		return r.unreachable(fmt.Errorf("%s", why))
	}
	return nil
}

// tried notes whether the server answers.
func (r *Redis) tried(err error) {
	why := ""
	if err != nil {
		why = err.Error()
	}
	r.mu.Lock()
	news := (why == "") != (r.why == "")
	if r.why = why; news {
		r.since = time.Now()
	}
	r.mu.Unlock()
	r.trying.Store(false)
	switch {
	case !news:
	case err != nil:
		r.cfg.Logger.Warn("data backend is unreachable; commands on non-lock keys will fail", "address", r.cfg.Addr.Address, "reason", why)
	default:
		r.cfg.Logger.Info("data backend is reachable again", "address", r.cfg.Addr.Address)
	}
}

// unreachable has the code by which clients know that they may try again.
func (r *Redis) unreachable(err error) error {
	return fmt.Errorf("LOADING redlock-proxy: data backend %s cannot be reached: %w", r.cfg.Addr.Address, err)
}

// State says in a line how the server is, and whether it answers.
func (r *Redis) State() (line string, up bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.why == "" {
		return "Data backend " + r.cfg.Addr.Address + " is up.", true
	}
	return fmt.Sprintf("Data backend %s has been down for %s: %s.",
		r.cfg.Addr.Address, time.Since(r.since).Round(time.Second), r.why), false
}

// Address is that of the server.
func (r *Redis) Address() string { return r.cfg.Addr.Address }
