package replica

import (
	"cmp"
	"context"
	_ "embed"
	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"strconv"
)

//go:embed fill.lua
var fillScript string

// fillBatch holds the arguments of fill.lua.
type fillBatch struct{ entries, ends codec.Msgpack }

// pack replaces the batch with the string locks in a prefix of keys, whose length it returns.
// now is the master's time in milliseconds.
func (b *fillBatch) pack(keys []Merged, companion string, now int64) (n int) {
	*b = fillBatch{b.entries[:0], b.ends[:0]}
	var name, ends []byte
	for ; n < min(len(keys), ReadBatch) && len(b.entries) < ReadBytes; n++ {
		f := &keys[n]
		if f.Record != nil {
			continue
		}
		ends = strconv.AppendInt(ends[:0], now+min(f.TTL, redlock.MaxTTL), 10)
		b.entries, b.ends = b.entries.Text(f.Key).Text(f.Value), b.ends.Text(codec.Share(ends))
		if f.Tag != (codec.Tag{}) {
			name = append(append(name[:0], companion...), f.Key...)
			b.entries, b.ends = b.entries.Text(codec.Share(name)).Text(f.Tag.String()), b.ends.Text(codec.Share(ends))
		}
	}
	return n
}

// fill creates the string locks among keys on a master without a membership record. It returns
// the batches that need copy.lua.
func (s RedisWriter) fill(ctx context.Context, g Guard, keys []Merged) (left []Merged, err error) {
	clock, err := s.do(ctx, "TIME").AsIntSlice() // read after the TTLs, so no copy expires early
	if err != nil || len(clock) != 2 {
		return nil, cmp.Or[error](err, dial.ErrOutOfStep)
	}
	var b fillBatch
	for n, name := 0, s.Quorum; len(keys) > 0; keys = keys[n:] {
		if n = b.pack(keys, codec.CompanionKey(name, ""), clock[0]*1000+clock[1]/1000); len(b.entries) == 0 {
			continue
		}
		created, err := s.guarded(ctx, g, fillScript, nil, []string{codec.Share(b.entries), codec.Share(b.ends)}).AsBool()
		if err != nil {
			return nil, refusal(err)
		}
		if !created {
			left = append(left, keys[:n]...)
		}
	}
	return left, nil
}
