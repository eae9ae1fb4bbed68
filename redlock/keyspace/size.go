package keyspace

import (
	"bytes"

	"redlock-proxy/internal/keyname"
)

// A group's size is about what its keys take in memory. It depends only on their names and
// contents. A command that adds to a key computes its growth before it changes anything, and is
// refused only if that is positive and exceeds the limit.

const (
	// maxSize bounds a group without its plain locks: every change sends all keys to every master.
	maxSize = 1 << 20
	// maxLockSize bounds a group including its plain locks, which have no limit outside the register.
	maxLockSize = 64 << 20

	// reserved is the room beyond these limits for a small key that names its group, and for
	// Redisson's unlock marker. Other users can fill the group through its hash tag.
	reserved = 64 << 10

	perElement = 64             // what an element takes in memory besides its bytes
	perKey     = perElement + 8 // the same for a key, with its encoded type and expiry
)

// usage is the size of a group.
type usage struct {
	size  int // without plain locks
	locks int
}

// Size is about how many bytes the keys take in memory, without plain locks.
func (k *Keys) Size() int { return k.usage.size }

// overhead is the size of an empty element, including its encoded lengths and score.
func (k kind) overhead() int {
	return perElement + [...]int{kindList: 1, kindSet: 1, kindSorted: 9, kindHash: 2}[k]
}

// size is that of a key with this name, or 0 if e is nil.
func (e *entry) size(name []byte) int {
	if e == nil {
		return 0
	}
	return perKey + len(name) + len(e.text) + e.listBytes + e.members.bytes + e.length()*e.kind.overhead()
}

func lengthOfAll(all [][]byte) (n int) {
	for _, b := range all {
		n += len(b)
	}
	return n
}

// usageOf returns the usage of a key's group. Only a [Scope] admits other groups.
func (k *Keys) usageOf(name []byte) *usage { return k.usageIn(Group(name)) }

func (k *Keys) usageIn(group []byte) *usage {
	if bytes.Equal(group, k.group) {
		return &k.usage
	}
	u := k.others[string(group)]
	if u == nil {
		if u = new(usage); k.others == nil {
			k.others = map[string]*usage{}
		}
		k.others[string(group)] = u
	}
	return u
}

func (u *usage) add(e *entry, name []byte) {
	if e.grant.plain {
		u.locks += e.size(name)
	} else {
		u.size += e.size(name)
	}
}

// charge is what a key adds to the usage of its group.
type charge struct {
	key []byte
	usage
}

func (k *Keys) chargeOf(name []byte) charge {
	c := charge{key: name}
	if e := k.get(name); e != nil {
		c.add(e, name)
	}
	return c
}

// recharge updates the usage of a key's group after a change.
func (k *Keys) recharge(before charge) {
	after, u := k.chargeOf(before.key), k.usageOf(before.key)
	u.size += after.size - before.size
	u.locks += after.locks - before.locks
}

// write runs a command that may change some keys, and accounts for their new size.
func (k *Keys) write(c command, args, keys [][]byte) Reply {
	k.written = append(k.written, keys...)
	if len(keys) == 1 {
		defer k.recharge(k.chargeOf(keys[0]))
		return c.run(k, args)
	}
	before := make(map[string]charge, len(keys)) // a command may name a key twice
	for _, key := range keys {
		before[string(key)] = k.chargeOf(key)
	}
	r := c.run(k, args)
	for _, old := range before {
		k.recharge(old)
	}
	return r
}

// put replaces a key outside a command. Nil deletes it.
func (k *Keys) put(name []byte, e *entry) {
	defer k.recharge(k.chargeOf(name))
	if e == nil {
		delete(k.byName, string(name))
	} else {
		k.byName[string(name)] = e
	}
}

// growth is by how many bytes a command is about to enlarge a key. It can be negative.
type growth struct {
	key   []byte
	bytes int
}

// replacing is the growth of a key that gets another value.
func (k *Keys) replacing(name []byte, e *entry) growth {
	return growth{name, e.size(name) - k.get(name).size(name)}
}

// adding is the growth of a key, which may be absent, by n elements that are size bytes long in all.
func (k *Keys) adding(name []byte, of kind, n, size int) growth {
	if n > 0 && k.get(name) == nil {
		size += perKey + len(name)
	}
	return growth{name, size + n*of.overhead()}
}

// putting is the growth of a hash or a set from members with distinct names.
func (k *Keys) putting(name []byte, of kind, members []member) growth {
	e := k.get(name)
	n, size := 0, 0
	for _, m := range members {
		if old := e.member(m.name); old != nil {
			size += len(m.value) - len(old.value)
		} else {
			n, size = n+1, size+len(m.name)+len(m.value)
		}
	}
	return k.adding(name, of, n, size)
}

// taking is the negative growth of a list or a set that loses an element.
func (e *entry) taking(name, element []byte) growth {
	if e.length() == 1 {
		return growth{name, -e.size(name)}
	}
	return growth{name, -len(element) - e.kind.overhead()}
}

// membersOf returns the names in args, each with the value that follows it if width is 2.
// A repeated name keeps its first position and its last value.
func membersOf(args [][]byte, width int) []member {
	var m members
	for i := 0; i < len(args); i += width {
		if width == 2 {
			m.put(args[i], args[i+1])
		} else {
			m.put(args[i], nil)
		}
	}
	return m.list
}

// exceeds returns an error if the growth of distinct keys takes a group beyond its limit.
func (k *Keys) exceeds(keys ...growth) (errText string) {
	if len(keys) == 1 {
		return k.exceedsIn(keys[0].key, keys[0].bytes)
	}
	byGroup := map[*usage]int{}
	for _, g := range keys {
		byGroup[k.usageOf(g.key)] += g.bytes
	}
	for _, g := range keys {
		if errText = k.exceedsIn(g.key, byGroup[k.usageOf(g.key)]); errText != "" {
			break
		}
	}
	return errText
}

func (k *Keys) exceedsIn(key []byte, more int) (errText string) {
	u := k.usageOf(key)
	excess, limit := u.size+more-maxSize, "1 MiB"
	if k.scope != nil && k.scope.Locks {
		excess, limit = u.size+u.locks+more-maxLockSize, "64 MiB"
	}
	if bytes.HasPrefix(key, []byte(keyname.ReceiptPrefix)) { // a full group needs receipts to leave the masters
		excess, limit = u.size+more-maxLockSize, "64 MiB"
	}
	if more <= 0 || excess <= 0 {
		return ""
	}
	if excess <= reserved && k.mayUseReserve(key, more) {
		return ""
	}
	return "OOM command not allowed: the keys of the group {" + string(Group(key)) + "} take more than " + limit
}

func (k *Keys) mayUseReserve(key []byte, more int) bool {
	return (len(Group(key)) == len(key) || keyname.IsResident(key)) && k.get(key).size(key)+more <= reserved
}
