package commands

import (
	"bytes"
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/glob"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock/keyspace"
)

// The listing of KEYS precedes the run of a script or transaction, and nothing protects it. Two
// clients could each find a lock free and take it. A run that calls KEYS therefore follows these rules:
//
//   - It may store a value only in a listed key that still exists. Otherwise it is refused.
//   - It may delete any key, remove its elements or set its TTL, and push to a list outside the pattern.
//   - Its KEYS omits the keys that it has deleted.
//   - If it can push, its KEYS omits the keys that it would use and find absent.

// listing is the result of KEYS. All runs of one command share it, and do not change it.
type listing struct {
	db      int
	pattern string
	names   []string // sorted
}

func (e *Env) list(db int, pattern []byte) (*listing, error) {
	names, err := e.Keys(db, pattern)
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	return &listing{db: db, pattern: string(pattern), names: names}, nil
}

func (l *listing) has(db int, key []byte) bool {
	_, found := slices.BinarySearch(l.names, string(key))
	return found && db == l.db
}

// listingUse is what one run has done that these rules depend on.
type listingUse struct {
	called  bool            // the run has called KEYS
	mayPush bool            // the current script may push to a list
	added   []byte          // the first key that the run may not store after all; nil if there is none
	written map[string]bool // the listed keys that write commands have named
}

// namesPerStep is how many key names KEYS examines in one step of a script.
const namesPerStep = 8

// modelKeys lists the keys of a pattern, as a script does that releases all locks of an
// application. A client that takes a lock after the listing keeps it.
func modelKeys(m *machine, args [][]byte) (lua.Value, error) {
	if m.env.Keys == nil {
		return lua.Value{}, m.unknown()
	}
	m.listingUse.called = true
	if m.listed == nil {
		if m.keys != nil { // a listing may read the group, and would wait for this very run
			return lua.Value{}, m.Refuse("calls KEYS after it has used a key; call KEYS first")
		}
		var err error
		if m.listed, err = m.env.list(m.model.db, args[1]); err != nil {
			return m.failWith(fault.NoQuorum, []byte(fault.Undecided(err).Text))
		}
	}
	if m.listed.pattern != string(args[1]) {
		return lua.Value{}, m.Refuse("calls KEYS with more than one pattern")
	}
	if m.listed.db != m.model.db {
		return lua.Value{}, m.Refuse("calls KEYS in more than one database")
	}
	if err := m.Step((len(m.listed.names) + len(m.model.keys)) / namesPerStep); err != nil {
		return lua.Value{}, err
	}
	if err := m.needsRegisterToStore(); err != nil {
		return lua.Value{}, err
	}
	names := m.visibleNames()
	return m.array(len(names), 0, func(i int) (lua.Value, error) {
		return lua.Str(names[i]), m.Charge(len(names[i]))
	})
}

// visibleNames returns the listed keys that the client may see, and that the run does not know to be gone.
func (m *machine) visibleNames() (visible [][]byte) {
	for _, name := range m.listed.names {
		key := []byte(name)
		forbidden := m.env.Forbids != nil && m.env.Forbids([][]byte{[]byte("exists"), key}) != ""
		if !forbidden && !m.isGone(key) {
			visible = append(visible, key)
		}
	}
	return visible
}

// isGone reports whether the run finds a listed key absent.
func (m *machine) isGone(key []byte) bool {
	if m.keys == nil {
		k := m.model.find(key)
		return k != nil && k.db == m.listed.db && !k.exists()
	}
	if m.keysDB != m.listed.db {
		return false
	}
	if m.listingUse.written[string(key)] {
		return !m.existsInRegister(key)
	}
	// Two cleanups must not both queue the same job. Reading the listed keys would be slow, and would
	// count toward the limit on keys. The keystore repeats a run that uses a key which is not loaded,
	// so it is enough to omit the loaded keys that are absent.
	//
	// A script that takes a batch of a longer listing could load too many keys by skipping some.
	fitsTransaction := len(m.listed.names) < maxScriptKeys
	return m.listingUse.mayPush && fitsTransaction && m.keys.KnownAbsent(key)
}

func (m *machine) existsInRegister(key []byte) bool {
	return m.keys.Do([][]byte{[]byte("exists"), key}, m.wall()).Int == 1
}

// needsRegisterToStore refuses a run on the model that has called KEYS and may have added a key, so
// that the command continues in the register. The model also runs branches that the stored keys rule
// out, and only the branch that is really taken may fail the command.
func (m *machine) needsRegisterToStore() error {
	if !m.listingUse.called || m.keys != nil {
		return nil
	}
	for _, k := range m.model.keys {
		if k.wrote && k.exists() {
			m.typed = [][]byte{k.key}
			return m.refuseAdding(k.key)
		}
	}
	for _, list := range m.model.lists {
		matches, err := m.matchesPattern(list.key)
		if err != nil {
			return err
		}
		if matches {
			m.typed = [][]byte{list.key}
			return m.refuseAdding(list.key)
		}
	}
	return nil
}

func (m *machine) matchesPattern(key []byte) (bool, error) {
	if m.listed == nil { // the listing has failed
		return false, nil
	}
	if err := m.Step(lua.StepsOf(len(m.listed.pattern) * len(key))); err != nil {
		return false, err
	}
	return glob.Match(m.listed.pattern, key), nil
}

// doInRegister runs a command in the register, and notes what it has added. It refuses no write yet, for
// two reasons: the run may never call KEYS, and a key that is not loaded looks absent. A run that goes
// on reveals all such keys at once.
func (m *machine) doInRegister(args [][]byte) (keyspace.Reply, error) {
	if m.listed == nil || !descriptor.Named(args[0]).Does(descriptor.Writes) {
		return m.keys.Do(args, m.wall()), nil
	}
	m.noteWritten(args)
	forbidden, err := m.forbiddenTargets(args)
	if err != nil {
		return keyspace.Reply{}, err
	}
	reply := m.keys.Do(args, m.wall())
	// A write such as SET with XX adds nothing to a lock that was released after the listing.
	if i := slices.IndexFunc(forbidden, m.existsInRegister); i >= 0 && m.listingUse.added == nil {
		m.listingUse.added = append([]byte{}, forbidden[i]...)
	}
	return reply, nil
}

// noteWritten records the listed keys that a write command names.
func (m *machine) noteWritten(args [][]byte) {
	use := &m.listingUse
	for _, key := range keyspace.KeysOf(args) {
		if m.listed.has(m.keysDB, key) {
			if use.written == nil {
				use.written = map[string]bool{}
			}
			use.written[string(key)] = true
		}
	}
}

// forbiddenTargets returns the keys to which a command can add something, although a run that calls KEYS may not.
func (m *machine) forbiddenTargets(args [][]byte) (forbidden [][]byte, err error) {
	targets, pushes := targetsOf(args)
	for _, key := range targets {
		adds, err := m.addsTo(key, pushes)
		if err != nil {
			return nil, err
		}
		if adds {
			forbidden = append(forbidden, key)
		}
	}
	return forbidden, nil
}

// addsTo reports whether a run that calls KEYS may not store a value in a key, or push to it.
func (m *machine) addsTo(key []byte, pushes bool) (bool, error) {
	if m.listed.has(m.keysDB, key) {
		return !m.existsInRegister(key), nil
	}
	if pushes {
		return m.matchesPattern(key)
	}
	return true, nil
}

// addingRefusal returns the error for a finished run in the register that has called KEYS and
// added something, or nil.
func (m *machine) addingRefusal(isTransaction bool) *fault.Error {
	if !m.listingUse.called || m.listingUse.added == nil {
		return nil
	}
	_ = m.refuseAdding(m.listingUse.added) // it sets the reason and the cause
	if isTransaction {
		return fault.Aborted(fault.New(m.Cause, refusedTransaction(m.Refusal)))
	}
	return fault.New(m.Cause, refusedText(m.Refusal))
}

func (m *machine) refuseAdding(key []byte) error {
	return m.Refuse("calls KEYS and adds to %.64q, which cannot be atomic; send that write as a separate command, or keep the names in a set", key)
}

// targetsOf returns the keys to which a command can add something, and whether it is a push to a list.
func targetsOf(args [][]byte) (keys [][]byte, pushes bool) {
	d := descriptor.Named(args[0])
	switch d.Name {
	case "lpop", "rpop", "spop", "zpopmin", "zpopmax":
		return nil, false
	case "lpush", "rpush", "lpushx", "rpushx":
		return argumentAt(args, 1), true
	case "lmove", "rpoplpush":
		return argumentAt(args, 2), true
	case "rename", "renamenx", "smove":
		return argumentAt(args, 2), false
	case "zinterstore", "zunionstore":
		return argumentAt(args, 1), false
	}
	const addsNothing = descriptor.Deletes | descriptor.Removes | descriptor.Trims | descriptor.Expires | descriptor.Persists
	if d.Does(descriptor.Stores) || d.Does(descriptor.Writes) && !d.Does(addsNothing) {
		return keyspace.KeysOf(args), false
	}
	return nil, false
}

// argumentAt returns a list of one argument, or an empty list if the command is too short.
func argumentAt(args [][]byte, i int) [][]byte {
	if i >= len(args) {
		return nil
	}
	return args[i : i+1]
}

// mayPush reports whether a script's text or arguments name a push. The text is searched, because
// the analysis cannot follow a name such as "left and 'lpush' or 'rpush'".
func (c *queued) mayPush() bool {
	text := bytes.ToLower([]byte(c.script.text))
	if bytes.Contains(text, []byte("push")) || bytes.Contains(text, []byte("lmove")) {
		return true
	}
	return slices.ContainsFunc(c.argv, func(arg []byte) bool {
		_, pushes := targetsOf([][]byte{arg})
		return pushes
	})
}
