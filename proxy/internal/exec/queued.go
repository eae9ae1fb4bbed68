package exec

import (
	"math/bits"
	"sync"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/grants"
)

// A client whose acquire times out often releases the lock over another connection. If the release
// overtook the acquire through the holders' lane, the lock would then be granted to nobody. So it
// first waits until a queued command with the same key and token has started.

const (
	minToken  = 8 // bytes; shorter arguments are options and TTLs, which rivals share
	maxTokens = 8 // arguments that are searched, from the last
)

// queuedCommand is a command, or a transaction, that waits for admission.
type queuedCommand struct {
	tokens  []uint64 // each hashed with its key
	started chan struct{}
}

// queuedTokens maps a token to the last queued command that names it.
type queuedTokens struct {
	mu   sync.Mutex
	last map[uint64]*queuedCommand
}

// keyAndTokens returns the first key of a command, and the arguments that may be its token.
func keyAndTokens(args [][]byte) (key []byte, tokens [][]byte) {
	spec := descriptor.For(args).Keys
	first, keys := spec.First, 1
	if first == 0 {
		first, keys = descriptor.FirstCounted, len(spec.CountedIn(args))
	}
	if keys < 1 || keys > len(args)-first {
		return nil, nil
	}
	return args[first], args[max(first+keys, len(args)-maxTokens):]
}

func hashTokens(cmds [][][]byte) (hashes []uint64) {
	for _, args := range cmds {
		key, tokens := keyAndTokens(args)
		for _, token := range tokens {
			if len(token) >= minToken {
				hashes = append(hashes, bits.RotateLeft64(grants.Hash(key), 1)^grants.Hash(token))
			}
		}
	}
	return hashes
}

// add lists a command until it is removed.
func (q *queuedTokens) add(tokens []uint64) *queuedCommand {
	cmd := &queuedCommand{tokens, make(chan struct{})}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, token := range tokens {
		q.last[token] = cmd
	}
	return cmd
}

func (q *queuedTokens) remove(cmd *queuedCommand) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, token := range cmd.tokens {
		if q.last[token] == cmd {
			delete(q.last, token)
		}
	}
	close(cmd.started)
}

// find returns a command that names one of the tokens, or nil.
func (q *queuedTokens) find(tokens []uint64) *queuedCommand {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, token := range tokens {
		if cmd := q.last[token]; cmd != nil {
			return cmd
		}
	}
	return nil
}

// followAcquire makes a holder's commands wait for a queued acquire with their token. A lock that is
// known to be held does not wait, because all clients may use one token. It reports whether the
// connection is usable.
func (c *Conn) followAcquire(cmds [][][]byte, tokens []uint64) bool {
	acquire := c.engine.queued.find(tokens)
	if acquire == nil || c.holds(cmds[0]) {
		return true
	}
	select {
	case <-acquire.started:
		return true
	case <-c.pipe.Context().Done():
		return false
	}
}

// unlist lets the commands go on that follow the connection's queued one.
func (c *Conn) unlist() {
	if r := &c.reservation; r.queued != nil {
		c.engine.queued.remove(r.queued)
		r.queued = nil
	}
}
