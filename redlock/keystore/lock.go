package keystore

import (
	"strconv"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// State returns a key as a quorum would show it.
func State(keys *keyspace.Keys, key []byte) redlock.State {
	life := keys.LifeOf(key)
	l, isString := keys.Lock(key)
	switch {
	case life == 0:
		return redlock.State{}
	case !isString:
		return redlock.State{Kind: redlock.WrongType, TTL: redlock.NoTTL}
	case l.TTL == 0:
		return redlock.State{Kind: redlock.Text, Value: l.Token, TTL: redlock.NoTTL, ID: l.ID, Longest: life}
	}
	return redlock.State{Kind: redlock.Text, Value: l.Token, TTL: max(l.Left, 1), ID: l.ID, Longest: life}
}

// Match returns the outcome of a swap before it is applied.
func Match(keys *keyspace.Keys, swap *redlock.Swap) (out redlock.Outcome) {
	out.State = State(keys, swap.Key)
	for i := range swap.And {
		out.Parts = append(out.Parts, State(keys, swap.And[i].Key))
	}
	out.Case = swap.CaseOf(&out.State, out.Parts)
	return out
}

// Apply does to the keys what Redlock would do. It returns a [redlock.Outcome], or a [*fault.Error]
// if the group is full.
func Apply(keys *keyspace.Keys, swap *redlock.Swap) any {
	out := Match(keys, swap)
	for k := range swap.Keys() {
		p, leaf := swap.Part(k), swap.Leaf(out.Case)
		if len(swap.And) > 0 {
			leaf = p.Leaf(out.Case)
		}
		args := commandFor(p.Key, leaf)
		if args == nil {
			continue
		}
		r := keys.Do(args, time.UnixMilli(0))
		if r.Kind == keyspace.Error {
			keys.Forget()
			return fault.New(r.Cause, string(r.Text))
		}
		out.Applied = out.Applied || r.Kind == keyspace.Status || r.Int > 0
	}
	return out
}

func commandFor(key []byte, l *redlock.Leaf) [][]byte {
	switch {
	case l.Effect == redlock.Delete:
		return [][]byte{[]byte("DEL"), key}
	case l.Effect == redlock.Expire:
		return [][]byte{[]byte("PEXPIRE"), key, strconv.AppendInt(nil, l.TTL, 10)}
	case l.Effect == redlock.Set && l.TTL == redlock.KeepTTL:
		return [][]byte{[]byte("SET"), key, l.Value, []byte("KEEPTTL")}
	case l.Effect == redlock.Set:
		return [][]byte{[]byte("SET"), key, l.Value, []byte("PX"), strconv.AppendInt(nil, l.TTL, 10)}
	}
	return nil
}
