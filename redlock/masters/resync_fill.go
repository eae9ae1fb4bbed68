package masters

import (
	"cmp"
	"context"
	_ "embed"
	"strconv"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/membership"
)

//go:embed fill.lua
var fillScript string

// fillBatch holds the arguments of fill.lua.
type fillBatch struct{ entries, ends msgpack }

// pack replaces the batch with the string locks in a prefix of keys, whose length it returns.
// now is the master's time in milliseconds.
func (b *fillBatch) pack(keys []found, companion string, now int64) (n int) {
	*b = fillBatch{b.entries[:0], b.ends[:0]}
	var name, ends []byte
	for ; n < min(len(keys), readBatch) && len(b.entries) < readBytes; n++ {
		f := &keys[n]
		if f.record != nil {
			continue
		}
		ends = strconv.AppendInt(ends[:0], now+min(f.ttl, redlock.MaxTTL), 10)
		b.entries, b.ends = b.entries.text(f.key).text(f.value), b.ends.text(share(ends))
		if f.tag != (tag{}) {
			name = append(append(name[:0], companion...), f.key...)
			b.entries, b.ends = b.entries.text(share(name)).text(f.tag.String()), b.ends.text(share(ends))
		}
	}
	return n
}

// fill creates the string locks among keys on a master without a membership record. It returns
// the batches that need copy.lua.
func (s serverIO) fill(ctx context.Context, keys []found) (left []found, err error) {
	clock, err := s.do(ctx, "TIME").AsIntSlice() // read after the TTLs, so no copy expires early
	if err != nil || len(clock) != 2 {
		return nil, cmp.Or[error](err, dial.ErrOutOfStep)
	}
	var b fillBatch
	for n, name := 0, s.u.config.Name; len(keys) > 0; keys = keys[n:] {
		if n = b.pack(keys, companionKey(name, ""), clock[0]*1000+clock[1]/1000); len(b.entries) == 0 {
			continue
		}
		created, err := s.do(ctx, "EVAL", fillScript, "1", membership.RecordKey(name), share(b.entries), share(b.ends)).AsBool()
		if err != nil {
			return nil, err
		}
		if !created {
			left = append(left, keys[:n]...)
		}
	}
	return left, nil
}
