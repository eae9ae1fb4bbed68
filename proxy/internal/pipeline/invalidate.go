package pipeline

import (
	"bytes"
	"sync"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// The proxy does not learn when a key expires or changes through another proxy, so it
// invalidates a tracked reply right after sending it. EVAL and EVALSHA are the exception.
// Clients do not cache their replies, but rueidislock runs its script again on each
// invalidation and would spin. The delays below are therefore its polling intervals.
const (
	// retryDelay applies to the key of a script that returned nil, as a denied acquire does.
	retryDelay = 50 * time.Millisecond
	// flushDelay applies to everything else that a script may have read.
	flushDelay = 250 * time.Millisecond
	// maxRetryBytes bounds the pending key invalidations; further keys wait for the flush.
	maxRetryBytes = 16 << 10
)

// tracked says how a reply is invalidated.
type tracked struct {
	cacheable bool   // the client tracks what the command reads
	script    bool   // the command is EVAL or EVALSHA
	key       []byte // the script's first key, if it has one
}

// Track records how to invalidate the reply to a command. Reader only.
func (s *Slot) Track(args [][]byte) {
	t, d := &s.tracked, descriptor.Named(args[0])
	if t.script = d.Does(descriptor.Script) && d.Does(descriptor.Writes); t.script {
		t.key, _ = descriptor.FirstKey(args)
	}
}

// invalidations are the delayed invalidations of one connection.
type invalidations struct {
	mu      sync.Mutex
	flush   bool   // a flush is scheduled
	retries []byte // encoded messages for single keys
}

// stale tells a RESP3 client to forget all that it has cached.
var stale = resp.AppendNull(appendInvalidate(nil), 3)

func appendInvalidate(dst []byte) []byte {
	return resp.AppendBulkString(resp.AppendPush(dst, 3, 2), "invalidate")
}

// invalidate follows a tracked reply, which the caller has just added to the output.
func (p *Pipeline) invalidate(s *Slot) {
	if !s.tracked.script {
		s.end = p.out.Add(stale)
		return
	}
	v := &p.invalidations
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.flush {
		v.flush = true
		time.AfterFunc(flushDelay, p.sendFlush)
	}
	key := s.tracked.key
	if key == nil || string(s.Reply) != "_\r\n" || len(v.retries)+len(key) > maxRetryBytes {
		return
	}
	if v.retries == nil {
		time.AfterFunc(retryDelay, p.sendRetries)
	}
	if m := resp.AppendBulk(resp.AppendArray(appendInvalidate(nil), 1), key); !bytes.Contains(v.retries, m) {
		v.retries = append(v.retries, m...)
	}
}

func (p *Pipeline) sendFlush() {
	v := &p.invalidations
	v.mu.Lock()
	v.flush = false
	v.mu.Unlock()
	p.pushEncoded(stale)
}

func (p *Pipeline) sendRetries() {
	v := &p.invalidations
	v.mu.Lock()
	retries := v.retries
	v.retries = nil
	v.mu.Unlock()
	p.pushEncoded(retries)
}

// pushEncoded sends RESP3 push messages between two replies.
func (p *Pipeline) pushEncoded(messages []byte) {
	if !p.State().Closing {
		p.Push(nil, &pubsub.Message{Payload: string(messages)})
	}
}
