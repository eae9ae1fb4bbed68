package main

import (
	"context"
	"crypto/tls"
	"strconv"
	"strings"

	"github.com/redis/rueidis"
)

// newRueidis opens a client, with TLS to a rediss:// address. multiplex is 0 for
// rueidis' default number of connections, which it chooses among at random, -1 for a
// single one.
func newRueidis(addr string, multiplex int) (rueidis.Client, error) {
	o := rueidis.ClientOption{PipelineMultiplex: multiplex}
	host, secured := strings.CutPrefix(addr, secure)
	if o.InitAddress = []string{host}; secured {
		o.TLSConfig = &tls.Config{InsecureSkipVerify: true}
	}
	return rueidis.NewClient(o)
}

// rueidisLocker is a plain rueidis client with all callers on one connection.
type rueidisLocker struct {
	client          rueidis.Client
	release, extend *rueidis.Lua
}

func openRueidis(addrs []string, _ int) (locker, error) {
	client, err := newRueidis(addrs[0], -1)
	if err != nil {
		return nil, err
	}
	return rueidisLocker{client, rueidis.NewLuaScript(releaseScript), rueidis.NewLuaScript(extendScript)}, nil
}

func (l rueidisLocker) Acquire(ctx context.Context, key string) (lock, error) {
	token := newToken()
	set := l.client.B().Set().Key(key).Value(token).Nx().Px(lockTTL).Build()
	switch err := l.client.Do(ctx, set).Error(); {
	case rueidis.IsRedisNil(err):
		return lock{}, errHeld
	case err != nil:
		return lock{}, err
	}
	return lock{release: func(ctx context.Context) error {
		return done(l.release.Exec(ctx, l.client, []string{key}, []string{token}).AsInt64())
	}, extend: func(ctx context.Context) error {
		return done(l.extend.Exec(ctx, l.client, []string{key}, []string{token, lockMillis}).AsInt64())
	}}, nil
}

func (l rueidisLocker) Close() { l.client.Close() }

// done is the outcome of a script that releases or extends.
func done(n int64, err error) error {
	if err == nil && n != 1 {
		err = errLost
	}
	return err
}

var lockMillis = strconv.FormatInt(lockTTL.Milliseconds(), 10)
