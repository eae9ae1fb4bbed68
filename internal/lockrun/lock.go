//go:build linux || darwin

package lockrun

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strconv"
	"time"

	"redlock-proxy/redlock/dial"
)

// Plain scripts, unlike REDLOCK KEEP, continue to work during a migration.
const (
	expireScript  = `if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("pexpire", KEYS[1], ARGV[2]) else return 0 end`
	releaseScript = `if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end`
)

const (
	replyTimeout = 5 * time.Second // of commands other than renewals
	longestWait  = 24 * time.Hour  // of one REDLOCK LOCK
	retryPause   = 100 * time.Millisecond
)

var (
	errDenied = errors.New("the lock is held")
	errGone   = errors.New("it was deleted or has expired")
)

// lock is the runner's side of one lock. It is not safe for concurrent use.
type lock struct {
	cfg *Config
	*client

	token   string // not empty while it may hold the lock
	fence   int64
	granted time.Duration // see now
	renewed time.Duration // when the request for the current lease was sent
}

// acquire tries each proxy once, or until the wait is over.
func (l *lock) acquire(ctx context.Context) *failure {
	began := now()
	var errs []error
	for {
		err := l.try(ctx, max(l.cfg.Wait-(now()-began), 0))
		over := now()-began >= l.cfg.Wait
		switch {
		case err == nil:
			return nil
		case isRefusal(err):
			return &failure{ExitRefused, err}
		case errors.Is(err, errDenied) && over:
			return failf(ExitHeld, "%q is held by %s", l.cfg.Key, l.holder(ctx))
		case errors.Is(err, errDenied):
			errs = nil
		default:
			if errs = append(errs, err); len(errs) < len(l.proxies) && ctx.Err() == nil {
				continue
			}
			if over || ctx.Err() != nil {
				return failf(ExitUnavailable, "cannot acquire %q: %w", l.cfg.Key, errors.Join(errs...))
			}
			errs = nil
			dial.Pause(ctx, retryPause)
		}
	}
}

// try makes one attempt, with a new token. An earlier attempt without a reply may have succeeded,
// so it is released first. If that fails too, this proxy is not used.
func (l *lock) try(ctx context.Context, wait time.Duration) error {
	if l.token != "" {
		if _, err := l.release(ctx, replyTimeout); err != nil {
			return err
		}
	}
	l.token = l.name + " " + rand.Text()
	command := []string{"REDLOCK", "LOCK", l.cfg.Key, l.token, millis(l.cfg.Lease)}
	if wait = min(wait, longestWait); wait > 0 {
		command = append(command, "WAIT", millis(wait))
	}
	sent := now()
	reply, err := l.do(ctx, wait+replyTimeout, command...)
	if err != nil && !isRefusal(err) {
		return err
	}
	if reply.Kind != ':' {
		l.token = ""
		return cmp.Or(err, errDenied)
	}
	l.fence, l.granted, l.renewed = reply.Int(), now(), sent
	if l.granted-sent < l.cfg.renewEvery() {
		return nil
	}
	// The lease began at some time during the wait.
	if err = l.renew(ctx); errors.Is(err, errGone) {
		return errDenied
	}
	return err
}

// renew makes one attempt to start a new lease.
func (l *lock) renew(ctx context.Context) error {
	sent := now()
	held, err := l.expire(ctx, l.cfg.tryTimeout(), l.cfg.Lease)
	if err == nil && !held {
		return errGone
	}
	if err == nil {
		l.renewed = sent
	}
	return err
}

// keep renews the lease until ctx ends or the lock is gone, and calls renewed after each success.
// It returns the last error since the last success.
func (l *lock) keep(ctx context.Context, renewed func()) (last error) {
	for failures := 0; ; {
		if failures == 0 {
			pause(ctx, l.renewed+l.cfg.renewEvery()-now())
		} else if failures%len(l.proxies) == 0 {
			dial.Pause(ctx, retryPause)
		}
		if ctx.Err() != nil {
			return last
		}
		switch err := l.renew(ctx); {
		case err == nil:
			failures, last = 0, nil
			renewed()
		case errors.Is(err, errGone):
			return err
		case ctx.Err() == nil:
			failures, last = failures+1, err
		}
	}
}

// finish releases the lock, or leaves it for the rest of HoldAtLeast. It retries while the lease
// lasts, and returns errGone if the token no longer held the lock.
func (l *lock) finish(ctx context.Context) error {
	for try := 1; ; try++ {
		var held bool
		var err error
		if rest := l.cfg.HoldAtLeast - (now() - l.granted); rest > 0 {
			held, err = l.expire(ctx, l.cfg.tryTimeout(), rest)
		} else {
			held, err = l.release(ctx, l.cfg.tryTimeout())
		}
		switch {
		case err == nil && !held && try == 1: // a later try may follow one that succeeded
			return errGone
		case err == nil, isRefusal(err), ctx.Err() != nil, now() >= l.renewed+l.cfg.Lease:
			return err
		case try%len(l.proxies) == 0:
			dial.Pause(ctx, retryPause)
		}
	}
}

// abandon makes one attempt to release a token that may hold the lock. Otherwise it expires.
func (l *lock) abandon() {
	if l.token != "" {
		_, _ = l.release(context.Background(), l.cfg.tryTimeout())
	}
}

func (l *lock) expire(ctx context.Context, timeout, ttl time.Duration) (held bool, err error) {
	reply, err := l.do(ctx, timeout, "EVAL", expireScript, "1", l.cfg.Key, l.token, millis(ttl))
	return reply.Int() == 1, err
}

func (l *lock) release(ctx context.Context, timeout time.Duration) (held bool, err error) {
	reply, err := l.do(ctx, timeout, "EVAL", releaseScript, "1", l.cfg.Key, l.token)
	if err == nil {
		l.token = ""
	}
	return reply.Int() == 1, err
}

// millis rounds up.
func millis(d time.Duration) string {
	return strconv.FormatInt((d + time.Millisecond - 1).Milliseconds(), 10)
}
