package commands

import (
	"bytes"
	"strings"

	"redlock-proxy/proxy/internal/lua"
)

// Some libraries wake up waiters through a list: the script that releases a lock
// also pushes to it, and gives it an expiry. The list is no lock and takes no part in
// the swap. What a script does to a list that it only pushes to, deletes and gives an
// expiry is left out; who serves the command gives the list an element afterwards,
// see [Command.Signaled].
//
// So such a key can serve as nothing else in the same script, and what was there
// before can decide nothing: a reply that depends on it may only be ignored.
//
// A key is a list if one of the runs that a plan needs pushes to it. Otherwise,
// and for all other commands, there is nothing at a key that was pushed to.

// That shortcut serves only the signal of python-redis-lock: the script
// deletes the list, pushes signalElement and sets signalTTL. Other scripts store their elements.
const (
	signalElement = "1"
	signalTTL     = 1000
)

// maxScriptLists bounds the lists that one script pushes to. Libraries have one;
// each costs another run.
const maxScriptLists = 8

// noLists is why a script that asks more of a list is refused.
const noLists = "a script on string locks can use a list only to wake waiters"

// needsList refuses a script for that reason. The keys of a group have such lists.
func (m *machine) needsList(key []byte, format string, args ...any) error {
	m.typed = [][]byte{key}
	return m.Refuse(format+"; "+noLists, args...)
}

// modelList is a list as a script sees it during one run.
type modelList struct {
	db     int
	key    []byte
	length int64 // of it now: 0, 1 or lengthUnknown
	stays  bool  // it was pushed to, and has been given no expiry since

	signaled bool // the run that was answered last left an element in it
}

// lengthUnknown is the length of a list that the run has not deleted. It may not exist at all.
const lengthUnknown int64 = -1

// list returns the list of that name, nil if it is not known to be one.
func (l *lockModel) list(key []byte) *modelList {
	for i := range l.lists {
		if k := &l.lists[i]; k.db == l.db && bytes.Equal(k.key, key) {
			return k
		}
	}
	return nil
}

// findList is list for a command of the script.
func (m *machine) findList(key []byte) (*modelList, error) {
	if err := m.Step(len(m.model.lists) * lua.StepsOf(len(key))); err != nil {
		return nil, err
	}
	return m.model.list(key), nil
}

// modelPush is LPUSH and RPUSH key element [element …]. A key that was not
// known to be a list is one in the next run.
func modelPush(m *machine, args [][]byte) (lua.Value, error) {
	l, key := &m.model, args[1]
	list, err := m.findList(key)
	switch {
	case err != nil:
		return lua.Value{}, err
	case list != nil && (list.length != 0 || len(args) != 3 || string(args[2]) != signalElement):
		return lua.Value{}, m.needsList(key, "stores elements in %.64q", key)
	case list != nil:
		list.length, list.stays = 1, true
		return lua.Num(1), nil
	case len(l.lists) == maxScriptLists:
		return lua.Value{}, m.needsList(key, "pushes to more than %d lists", maxScriptLists)
	case m.env.reserves(key):
		return lua.Value{}, m.reserved()
	}
	l.lists = append(l.lists, modelList{db: l.db, key: key})
	return lua.Value{}, errList
}

// filled reports whether the current run has left an element in the list.
func (k *modelList) filled() bool { return k.length > 0 }

// remove is DEL. The number is how many it deletes.
func (k *modelList) remove(command []byte) lua.Value {
	n := k.count(command)
	k.length, k.stays = 0, false
	return n
}

// count is 1 if the list exists.
func (k *modelList) count(command []byte) lua.Value {
	switch k.length {
	case lengthUnknown:
		return unlearnable(command)
	case 0:
		return lua.Num(0)
	}
	return lua.Num(1)
}

// expire is EXPIRE and its like, with signalTTL.
func (k *modelList) expire(command []byte) lua.Value {
	k.stays = false
	return k.count(command)
}

// unlearnable is a number that depends on what a list was before.
func unlearnable(command []byte) lua.Value {
	return lua.Value{Kind: lua.KindUnknownNumber, Str: command}
}

// addNumbers adds two numbers, either of which may be unlearnable.
func addNumbers(a, b lua.Value) lua.Value {
	switch {
	case a.Unknown():
		return a
	case b.Unknown():
		return b
	}
	return lua.Num(a.Num + b.Num)
}

// Unlearnable refuses a script that uses such a number.
func (m *machine) Unlearnable(v lua.Value) error {
	return m.needsList(m.model.lists[0].key, "uses what %s returns for a list, which depends on the list's contents", strings.ToUpper(string(v.Str)))
}

// noLastingList refuses a run that has pushed to a list and given it no expiry:
// that is data to be kept, not a signal.
func (m *machine) noLastingList() error {
	for i := range m.model.lists {
		switch k := &m.model.lists[i]; {
		case !k.stays:
		case len(m.model.keys) == 0:
			return m.onlyLists()
		default:
			return m.needsList(k.key, "pushes to %.64q without setting a TTL", k.key)
		}
	}
	return nil
}

// onlyLists refuses a script that pushes to a list and touches no other key: it
// is about no lock, and what it pushes is not for a waiter.
func (m *machine) onlyLists() error {
	if len(m.model.lists) == 0 {
		return nil
	}
	key := m.model.lists[0].key
	return m.needsList(key, "pushes to %.64q without using a lock", key)
}
