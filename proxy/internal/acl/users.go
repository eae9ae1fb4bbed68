package acl

import (
	"crypto/sha256"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"redlock-proxy/proxy/internal/commands"
)

// Users are those who may log in: one, or those of a file. They may be looked up
// while the file is read again.
type Users struct {
	path     string // empty: there is one user, and no file
	commands *Commands
	base     *commands.Env
	byName   atomic.Pointer[map[string]*Account]

	loading sync.Mutex
	digest  [sha256.Size]byte // of the file that is in effect; guarded by loading
}

// Account is a user, for as long as there are connections of that name.
type Account struct {
	Name   string
	rights atomic.Pointer[Rights]
}

// nobody is who is in no file, or not any more.
var nobody = &Rights{commands: map[string]bool{}}

// Only returns one user, who may do everything. What its commands depend on is a
// copy of base.
func Only(name, password string, base *commands.Env) *Users {
	u := &Users{base: base}
	u.enact(map[string]*Rights{name: everything(password)})
	return u
}

// SetPassword replaces the password of the user made by [Only]; with an ACL file
// it does nothing. As in Redis, authenticated connections stay authenticated.
func (u *Users) SetPassword(password string) {
	u.loading.Lock()
	defer u.loading.Unlock()
	if !u.HaveFile() {
		u.enact(map[string]*Rights{u.Names()[0]: everything(password)})
	}
}

// Open returns the users of a file; its error is [Faults]. What their commands
// depend on are copies of base, with what scripts may not do.
func Open(path string, commands *Commands, base *commands.Env) (*Users, error) {
	u := &Users{path: path, commands: commands, base: base}
	return u, u.Load()
}

// HaveFile reports whether there is anything to load.
func (u *Users) HaveFile() bool { return u.path != "" }

// Load reads the file again. If that fails, everything stays as it is.
func (u *Users) Load() error {
	u.loading.Lock()
	defer u.loading.Unlock()
	text, err := os.ReadFile(u.path)
	if err == nil {
		text, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), text)
	}
	if err != nil {
		return Faults{err.Error()}
	}
	found, err := parse(u.path, string(text), u.commands)
	if err == nil {
		u.enact(found)
		u.digest = sha256.Sum256(text)
	}
	return err
}

// Digest identifies the content of the file that was last loaded. It is zero if there is no file.
func (u *Users) Digest() [sha256.Size]byte {
	u.loading.Lock()
	defer u.loading.Unlock()
	return u.digest
}

// enact puts rights into force. Whoever is not among them has none.
func (u *Users) enact(found map[string]*Rights) {
	next := map[string]*Account{}
	for name, r := range found {
		a := u.Find(name)
		env := *u.base
		if !r.All() {
			env.Forbids = r.inScript
		}
		r.Env = &env
		a.rights.Store(r)
		next[name] = a
	}
	old := u.byName.Swap(&next)
	if old == nil {
		return
	}
	for name, a := range *old {
		if next[name] == nil {
			a.rights.Store(nobody)
		}
	}
}

// Find returns a user; one who has no rights if there is none of that name.
func (u *Users) Find(name string) *Account {
	if all := u.byName.Load(); all != nil && (*all)[name] != nil {
		return (*all)[name]
	}
	a := &Account{Name: name}
	a.rights.Store(nobody)
	return a
}

// Names are those of all users, sorted.
func (u *Users) Names() []string { return slices.Sorted(maps.Keys(*u.byName.Load())) }

// Rights are those that the user has now.
func (a *Account) Rights() *Rights { return a.rights.Load() }

// Opens reports whether a password is that of the user. It takes as long where
// there is no such user.
func (a *Account) Opens(password []byte) bool {
	r := a.Rights()
	if r == nobody {
		r = everything("x")
		r.on = false
	}
	return r.opens(password)
}
