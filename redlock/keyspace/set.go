package keyspace

import "math/rand/v2"

// Sets are hashes without values.

func sadd(k *Keys, args [][]byte) Reply {
	return k.putMembers(args[1], kindSet, membersOf(args[2:], 1))
}

func smove(k *Keys, args [][]byte) Reply {
	from, ok := k.find(args[1], kindSet)
	if from == nil && ok {
		return integer(0)
	}
	to, ok2 := k.find(args[2], kindSet)
	switch {
	case !ok || !ok2:
		return fault(WrongType)
	case from == to:
		return flag(from.members.find(args[3]) >= 0)
	case from.member(args[3]) == nil:
		return integer(0)
	}
	if errText := k.exceeds(k.putting(args[2], kindSet, membersOf(args[3:], 1)), from.taking(args[1], args[3])); errText != "" {
		return overLimit(errText)
	}
	from.members.take(args[3:])
	if k.shrunk(args[1], from); to.member(args[3]) == nil { // otherwise WATCH must not see a write
		k.create(args[2], to, kindSet).members.put(args[3], nil)
	}
	return integer(1)
}

// spop is SPOP key [count].
func spop(k *Keys, args [][]byte) Reply {
	count, errText := popCount(args, SyntaxError)
	if errText != "" {
		return fault(errText)
	}
	e, ok := k.find(args[1], kindSet)
	switch {
	case !ok:
		return fault(WrongType)
	case e == nil && len(args) == 2:
		return Reply{}
	case e == nil || count == 0:
		return Reply{Kind: Set}
	}
	r := Reply{Kind: Set}
	for ; count > 0 && e.length() > 0; count-- {
		i := rand.IntN(e.length())
		r.Items = append(r.Items, bulk(e.members.list[i].name))
		e.members.remove(i)
	}
	if k.shrunk(args[1], e); len(args) == 2 {
		return r.Items[0]
	}
	return r
}

// popCount reads how many elements to take, where that is the last argument and may be
// left out.
func popCount(args [][]byte, tooMany string) (count int64, errText string) {
	if len(args) == 2 {
		return 1, ""
	}
	if len(args) > 3 {
		return 0, tooMany
	}
	count, ok := ParseInt(args[2])
	if !ok || count < 0 {
		return 0, notPositive
	}
	return count, ""
}

// maxRepeats bounds a reply that repeats members. Each takes 80 bytes before the reply can be measured.
const maxRepeats = 100_000

// srandmember is SRANDMEMBER key [count]; less than 0 may name a member several times.
func srandmember(k *Keys, args [][]byte) Reply {
	if len(args) > 3 {
		return fault(SyntaxError)
	}
	count := int64(1)
	if len(args) == 3 {
		var ok bool
		if count, ok = ParseInt(args[2]); !ok {
			return fault(NotInteger)
		}
		if count < -maxRepeats {
			return overLimit("ERR redlock-proxy: SRANDMEMBER repeats at most 100000 members of a lock key; use a smaller count")
		}
	}
	e, ok := k.find(args[1], kindSet)
	switch {
	case !ok:
		return fault(WrongType)
	case e == nil && len(args) == 2:
		return Reply{}
	case e == nil:
		return Reply{Kind: Array}
	case len(args) == 2:
		return bulk(e.members.list[rand.IntN(e.length())].name)
	}
	return e.members.sample(int(min(count, maxSize)))
}

func (m *members) sample(count int) Reply {
	r := Reply{Kind: Array}
	if count < 0 {
		r.Items = make([]Reply, -count)
		for i := range r.Items {
			r.Items[i] = bulk(m.list[rand.IntN(len(m.list))].name)
		}
		return r
	}
	for _, i := range rand.Perm(len(m.list))[:min(count, len(m.list))] {
		r.Items = append(r.Items, bulk(m.list[i].name))
	}
	return r
}
