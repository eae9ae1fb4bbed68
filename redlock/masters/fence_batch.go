package masters

import (
	"crypto/sha1"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/abstain"
	"redlock-proxy/redlock/masters/internal/codec"
)

// fenceBatchLimit keeps a batch to a few milliseconds of a master's time.
const fenceBatchLimit = 64

// fenceBatch is a group of requests for fencing tokens. They share one write and one
// check of the master.
type fenceBatch struct {
	commands []byte
	answers  []func(redlock.Numbered)
	load     []byte // see fenceBatcher
}

// fenceBatcher collects the requests that arrive before a batch is sent.
type fenceBatcher struct {
	mu   sync.Mutex
	open *fenceBatch

	// Set by the first request.
	load   []byte // the command that loads the script
	digest string
}

// add encodes a request into the open batch. If it had to open one, it returns that, and
// the caller must close and send it.
func (f *fenceBatcher) add(quorum string, n redlock.Numbering, answer func(redlock.Numbered)) (opened *fenceBatch) {
	mode, keys := "", codec.FenceKeys(quorum, n.Key)
	if n.Draw {
		mode = "draw"
	} else if n.Anew {
		mode = "anew"
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.load == nil {
		script := codec.WithGrants(quorum, codec.FenceScript)
		f.load, f.digest = dial.AppendCommand(nil, "SCRIPT", "LOAD", script), fmt.Sprintf("%x", sha1.Sum([]byte(script)))
	}
	if f.open == nil || len(f.open.answers) == fenceBatchLimit {
		opened = &fenceBatch{load: f.load}
		f.open = opened
	}
	b := f.open
	b.commands = dial.AppendCommand(b.commands, "EVALSHA", f.digest, "4", string(n.Key), keys[0], keys[1], keys[2],
		strconv.FormatInt(n.Number, 10), mode, string(n.Token))
	b.answers = append(b.answers, answer)
	return opened
}

// close makes sure that nothing more is added to b.
func (f *fenceBatcher) close(b *fenceBatch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.open == b {
		f.open = nil
	}
}

// exchange runs a batch. It sends the script only if the master may lack it, because on a slow
// disk every third copy would cost an fsync.
func (b *fenceBatch) exchange(conn *masterConn) (replies []dial.Reply, end suffix, err error) {
	replies = make([]dial.Reply, len(b.answers))
	commands, n := b.commands, len(replies)
	var raw string
	if conn.fenceLoaded.Swap(true) {
		if raw, end, err = conn.exchange(commands, n, true); err != nil {
			return nil, end, err
		}
		fillReplies(replies, raw)
		if !slices.ContainsFunc(replies, didNotRun) {
			return replies, end, nil
		}
		commands, n = b.remaining(replies)
	}
	raw, end, err = conn.exchange(slices.Concat(b.load, commands), 1+n, true)
	fillReplies(replies, dial.Skip(raw, 1))
	return replies, end, err
}

// didNotRun reports whether a request has no reply yet, or did not find the script.
func didNotRun(r dial.Reply) bool {
	return r.Kind == 0 || r.IsError() && codec.Refused(r).ReasonKind == abstain.NoScript
}

// fillReplies assigns raw replies to the requests that had not run.
func fillReplies(replies []dial.Reply, raw string) {
	for i := range replies {
		if didNotRun(replies[i]) {
			replies[i], raw = dial.Cut(raw)
		}
	}
}

// remaining returns the commands that did not run.
func (b *fenceBatch) remaining(replies []dial.Reply) (commands []byte, n int) {
	rest := string(b.commands)
	for _, r := range replies {
		next := dial.Skip(rest, 1)
		if didNotRun(r) {
			commands, n = append(commands, rest[:len(rest)-len(next)]...), n+1
		}
		rest = next
	}
	return commands, n
}

// Fence implements [redlock.Numberer]. A batch does not wait for the replies to earlier ones.
func (u *upstream) Fence(n redlock.Numbering, answer func(redlock.Numbered)) {
	b := u.fences.add(u.config.Name, n, answer)
	if b == nil {
		return
	}
	go func() {
		runtime.Gosched() // let a burst of requests arrive
		u.fences.close(b)
		for i, result := range u.sendFences(b) {
			b.answers[i](result)
		}
	}()
}

// sendFences returns one result per request of b.
func (u *upstream) sendFences(b *fenceBatch) []redlock.Numbered {
	results := make([]redlock.Numbered, len(b.answers))
	fail := func(reason string) []redlock.Numbered {
		for i := range results {
			results[i].Reason = reason
		}
		return results
	}
	conn, why := u.connection()
	if conn == nil {
		return fail(why)
	}
	_, _, voted := u.present()
	sent := u.clock.Now()
	replies, end, err := b.exchange(conn)
	if err != nil {
		return fail(dial.WhyLost(err))
	}
	calls, answers := make([]*redlock.Call, len(results)), make([]redlock.Answer, len(results))
	read := &redlock.Call{Table: &redlock.Swap{}}
	for i, r := range replies {
		calls[i] = read
		results[i], answers[i] = decodeFence(r)
	}
	u.judge(conn, calls, voted, answers, sent, u.clock.Now(), end)
	for i, a := range answers {
		if !a.Votes {
			results[i] = redlock.Numbered{Reason: a.Reason}
		}
	}
	return results
}

// decodeFence reads a reply of the fence script. The result is valid only if the answer
// is then judged to be a vote.
func decodeFence(r dial.Reply) (redlock.Numbered, redlock.Answer) {
	fields := r.Elements()
	if len(fields) != 3 {
		return redlock.Numbered{}, codec.Refused(r)
	}
	state := fields[0].Int()
	result := redlock.Numbered{Votes: true, Mine: state > 0, Given: state == 1, Number: fields[1].Int(), ID: codec.ParseTag(fields[2].Text).ID}
	return result, redlock.Answer{Status: redlock.Answered}
}
