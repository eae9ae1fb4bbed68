package keyspace

import (
	"strconv"
	"strings"

	"redlock-proxy/internal/catalog"
)

// hset is HSET, which counts the new fields, and HMSET, which does not.
func hset(k *Keys, args [][]byte) Reply {
	name := strings.ToLower(string(args[0]))
	if len(args)%2 != 0 {
		return fault(catalog.WrongArity(name))
	}
	r := k.putMembers(args[1], kindHash, membersOf(args[2:], 2))
	if name == "hmset" && r.Kind != Error {
		return status("OK")
	}
	return r
}

// putMembers stores members with distinct names in a hash or a set, and counts the new ones.
func (k *Keys) putMembers(key []byte, of kind, all []member) Reply {
	e, ok := k.find(key, of)
	if !ok {
		return fault(WrongType)
	}
	if errText := k.exceeds(k.putting(key, of, all)); errText != "" {
		return overLimit(errText)
	}
	added := 0
	for _, m := range all {
		if of == kindSet && e.member(m.name) != nil {
			continue // WATCH must not see a write
		}
		e = k.create(key, e, of)
		if e.members.put(m.name, m.value) {
			added++
		}
	}
	return integer(added)
}

func hsetNX(k *Keys, args [][]byte) Reply {
	e, ok := k.find(args[1], kindHash)
	switch {
	case !ok:
		return fault(WrongType)
	case e != nil && e.members.find(args[2]) >= 0:
		return integer(0)
	}
	return k.setField(args[1], args[2], args[3], integer(1))
}

var (
	hget    = onMember(kindHash, Reply{}, func(m *member) Reply { return bulk(m.value) })
	hstrlen = onMember(kindHash, integer(0), func(m *member) Reply { return integer(len(m.value)) })
)

// setField sets a field that may be new. It returns done, or an error if the group is full.
func (k *Keys) setField(key, name, value []byte, done Reply) Reply {
	if r := k.putMembers(key, kindHash, []member{{name: name, value: value}}); r.Kind == Error {
		return r
	}
	return done
}

func hincrBy(k *Keys, args [][]byte) Reply {
	by, ok := ParseInt(args[3])
	if !ok {
		return fault(NotInteger)
	}
	sum, errText := sumOf(hget(k, args), by, "ERR hash value is not an integer")
	if errText != "" {
		return fault(errText)
	}
	return k.setField(args[1], args[2], strconv.AppendInt(nil, sum, 10), integer(sum))
}

func hincrByFloat(k *Keys, args [][]byte) Reply {
	by, ok := parseLongDouble(args[3])
	switch {
	case !ok:
		return fault(notFloat)
	case by.IsInf():
		return fault("ERR value is NaN or Infinity")
	}
	sum, errText := floatSumOf(hget(k, args), args[3], "ERR hash value is not a float")
	if errText != "" {
		return fault(errText)
	}
	return k.setField(args[1], args[2], sum, bulk(sum))
}
