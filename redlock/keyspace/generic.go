package keyspace

import "redlock-proxy/internal/count"

// Commands on keys of any type.

func del(k *Keys, args [][]byte) Reply {
	n := 0
	for _, name := range args[1:] {
		if e, _ := k.find(name, anyKind); e != nil {
			k.remove(name)
			n++
		}
	}
	return integer(n)
}

func exists(k *Keys, args [][]byte) Reply {
	return integer(count.Func(args[1:], func(name *[]byte) bool { return k.get(*name) != nil }))
}

func typeOf(_ *Keys, e *entry, _ [][]byte) Reply { return status(e.kind.String()) }

func rename(k *Keys, e *entry, args [][]byte) Reply {
	if string(args[1]) == string(args[2]) { // not a write, so WATCH does not notice it
		return status("OK")
	}
	if errText := k.exceeds(k.replacing(args[2], e), k.replacing(args[1], nil)); errText != "" {
		return overLimit(errText)
	}
	k.remove(args[1])
	k.byName[string(args[2])] = e
	k.touch(args[2])
	if e.kind == kindList || e.kind == kindSorted {
		k.pushed = append(k.pushed, args[2])
	}
	return status("OK")
}

func renameNX(k *Keys, e *entry, args [][]byte) Reply {
	if other, _ := k.find(args[2], anyKind); other != nil {
		return integer(0)
	}
	if r := rename(k, e, args); r.Kind == Error {
		return r
	}
	return integer(1)
}

// on is a command on a key of one type. Without the key it answers none.
func on(of kind, none Reply, run func(k *Keys, e *entry, args [][]byte) Reply) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		e, ok := k.find(args[1], of)
		switch {
		case !ok:
			return fault(WrongType)
		case e == nil:
			return none
		}
		return run(k, e, args)
	}
}

// lengthOf is HLEN and its like.
func lengthOf(of kind) func(*Keys, [][]byte) Reply {
	return on(of, integer(0), func(_ *Keys, e *entry, _ [][]byte) Reply { return integer(e.length()) })
}

// takeFrom is HDEL, SREM and ZREM.
func takeFrom(of kind) func(*Keys, [][]byte) Reply {
	return on(of, integer(0), func(k *Keys, e *entry, args [][]byte) Reply {
		n := e.members.take(args[2:])
		if n > 0 {
			k.shrunk(args[1], e)
		}
		return integer(n)
	})
}

// member is nil if the key or the member is absent.
func (e *entry) member(name []byte) *member {
	if e == nil {
		return nil
	}
	if i := e.members.find(name); i >= 0 {
		return &e.members.list[i]
	}
	return nil
}

// has is HEXISTS and SISMEMBER.
func has(of kind) func(*Keys, [][]byte) Reply {
	return onMember(of, integer(0), func(*member) Reply { return integer(1) })
}

// onMember makes a command that reads one member of a collection, and replies none if it is missing.
func onMember(of kind, none Reply, read func(*member) Reply) handler {
	return on(of, none, func(_ *Keys, e *entry, args [][]byte) Reply {
		if m := e.member(args[2]); m != nil {
			return read(m)
		}
		return none
	})
}

// all is HGETALL, HKEYS, HVALS and SMEMBERS.
func all(of kind, as ReplyKind, names, values bool) func(*Keys, [][]byte) Reply {
	return on(of, Reply{Kind: as}, func(_ *Keys, e *entry, _ [][]byte) Reply {
		r := Reply{Kind: as}
		for _, m := range e.members.list {
			if names {
				r.Items = append(r.Items, bulk(m.name))
			}
			if values {
				r.Items = append(r.Items, bulk(m.value))
			}
		}
		return r
	})
}

// each is a command on one field or member, for several.
func each(one func(*Keys, [][]byte) Reply) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		r := Reply{Kind: Array}
		for _, name := range args[2:] {
			v := one(k, [][]byte{args[0], args[1], name})
			if v.Kind == Error {
				return v
			}
			r.Items = append(r.Items, v)
		}
		return r
	}
}
