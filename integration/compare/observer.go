package main

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"redlock-proxy/integration/compare/internal/history"
	"redlock-proxy/integration/internal/harness"
)

// observer records the history of every key in a trial.
//
// It reads keys only after the recovery. An earlier read could repair a lock, and would make an idle
// standby count as the replacement of a paused proxy.
type observer struct {
	site  *site
	began time.Time // the first beat

	mu   sync.Mutex
	keys map[string]*history.Key // by the name on the server
	err  error                   // of the observer's own reads
}

// deadline ends all calls early enough for the observer to read the keys before any can expire.
func (o *observer) deadline() time.Time { return o.began.Add(redissonTTL - 2*time.Second) }

// record adds a call that has just ended.
func (o *observer) record(lib library, name string, call history.Call) {
	call.Ended = time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	key := o.keys[lib.prefix+name]
	if key == nil {
		key = &history.Key{Library: lib.name, Release: lib.release}
		o.keys[lib.prefix+name] = key
	}
	key.Calls = append(key.Calls, call)
}

// checkHeld records whether a holder's lock exists.
func (o *observer) checkHeld(holder *client, name string) { o.check(holder.name, holder.prefix+name) }

// finish completes the histories after all workers have ended.
func (o *observer) finish() (map[string]*history.Key, error) {
	for _, command := range o.site.capture.Commands() {
		for _, arg := range command.Args {
			if key := o.keys[arg]; key != nil {
				key.Commands = append(key.Commands, command)
				break
			}
		}
	}
	o.check("", slices.Collect(maps.Keys(o.keys))...)
	return o.keys, o.err
}

func (o *observer) check(client string, keys ...string) {
	began := time.Now()
	answers, err := o.exist(keys)
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		o.err = fmt.Errorf("read the keys: %w", err)
		return
	}
	for i, name := range keys {
		key := o.keys[name]
		key.Calls = append(key.Calls, history.Call{Client: client, Op: history.Exists, Began: began, Ended: time.Now(), Answer: answers[i]})
	}
}

func (o *observer) exist(keys []string) (answers []string, err error) {
	addr, err := o.site.authority()
	if err != nil {
		return nil, err
	}
	conn, err := harness.Dial(addr)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	for _, key := range keys {
		conn.Queue("EXISTS", key)
	}
	if err := conn.Flush(); err != nil {
		return nil, err
	}
	for range keys {
		reply, err := conn.Read()
		switch {
		case err != nil:
			return nil, err
		case reply == ":1":
			answers = append(answers, history.Yes)
		case reply == ":0":
			answers = append(answers, history.No)
		default:
			answers = append(answers, "error "+reply)
		}
	}
	return answers, nil
}
