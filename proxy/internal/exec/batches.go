package exec

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/resp"
)

// maxBatchedKeys bounds a command that runs in batches.
const maxBatchedKeys = 100_000

var (
	errBatchedKeys  = fault.New(fault.Limit, "ERR this proxy takes at most "+strconv.Itoa(maxBatchedKeys)+" keys in one command")
	errBatchedReply = fault.New(fault.Limit, "ERR redlock-proxy: the reply exceeds half of --maxmemory-clients; ask for fewer values at a time")
)

// needsBatches reports whether a command, such as DEL, has more independent keys than one job may.
func needsBatches(args [][]byte) bool {
	return len(args)-1 > descriptor.MaxKeys && descriptor.For(args).Does(descriptor.PerKey)
}

// RejectTooMany rejects a command that has too many lock keys even for batches, and reports whether it did.
func RejectTooMany(slot *pipeline.Slot, keys [][]byte) bool {
	if len(keys) <= maxBatchedKeys {
		return false
	}
	slot.Reject(errBatchedKeys)
	return true
}

// runBatches runs a command as a sequence of shorter ones, each in its own slot, and merges their
// replies. The first error ends the sequence and becomes the reply.
func (c *Conn) runBatches(cmd *Command) {
	slot, keys := cmd.Slot, cmd.Args[1:]
	if RejectTooMany(slot, keys) {
		return
	}
	term, onClaim := slot.Term, slot.OnClaim
	merged := resp.AppendArray(nil, len(keys))
	count := int64(0)
	done := 0
	var reply []byte
	for batch := range slices.Chunk(keys, descriptor.MaxKeys) {
		slot.Args = slices.Concat(cmd.Args[:1], batch)
		slot.Term = term
		slot.OnClaim = explainBatch(done)
		if reply = slot.Intercept(func() { c.Run(&Command{slot, slot.Args, cmd.Env, time.Now()}) }); reply == nil {
			return
		}
		header, values, _ := bytes.Cut(reply[1:], []byte("\r\n"))
		n, _ := strconv.ParseInt(string(header), 10, 64)
		merged = append(merged, values...)
		count += n
		done += len(batch)
		slot = c.pipe.Append(0, c.client.Proto)
		c.pipe.Serving(pipeline.SizeOf(cmd.Args) + len(merged))
		slot.Args = cmd.Args
		if cmd.Env.ReplyRoom != nil && 2*len(merged) > cmd.Env.ReplyRoom() { // writing copies it
			slot.Reject(errBatchedReply)
			return
		}
	}
	if reply[0] == ':' {
		merged = resp.AppendInt(nil, count)
	}
	c.pipe.Serving(0)
	slot.OnClaim = onClaim
	slot.Access(c.client.MayCache())
	slot.Answer(merged)
}

// explainBatch returns a function that limits an error to its batch, because the error may say
// that nothing was changed.
func explainBatch(done int) func(*pipeline.Slot) {
	return func(slot *pipeline.Slot) {
		if slot.Failed() && done > 0 {
			code, text, _ := bytes.Cut(slot.Reply, []byte(" "))
			slot.Reply = fmt.Appendf(nil, "%s the first %d lock keys were processed; in the next batch: %s", code, done, text)
		}
	}
}
