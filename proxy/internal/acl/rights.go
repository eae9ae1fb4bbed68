package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"slices"
	"strings"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/glob"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/redlock/pubsub"
)

// Rights is what one user may do.
type Rights struct {
	on, nopass bool
	passwords  [][sha256.Size]byte

	commands    map[string]bool // by name; nil: all
	rules       []string        // that made commands, for people
	keys        []keyRule
	allKeys     bool
	channels    []string // patterns
	allChannels bool

	firstArguments map[string][]string // allowed for commands that are otherwise denied
	databases      []int               // nil: all

	// Env is what commands of this user depend on.
	Env *commands.Env
}

// keyRule is a pattern of keys, and what may be done to them.
type keyRule struct {
	pattern     string
	read, write bool
}

// everything is the rights of the only user where there is no file of them.
func everything(password string) *Rights {
	r := &Rights{on: true, nopass: password == "", allKeys: true, allChannels: true, rules: []string{"+@all"}}
	if password != "" {
		r.passwords = [][sha256.Size]byte{sha256.Sum256([]byte(password))}
	}
	return r
}

// opens reports whether a password is right. How long that takes tells nothing
// of the passwords.
func (r *Rights) opens(password []byte) bool {
	sum, hit := sha256.Sum256(password), 0
	for i := range r.passwords {
		hit |= subtle.ConstantTimeCompare(sum[:], r.passwords[i][:])
	}
	return r.on && (hit == 1 || r.nopass)
}

// On reports whether the user may log in, and stay.
func (r *Rights) On() bool { return r.on }

// IsOpen reports whether that takes no password.
func (r *Rights) IsOpen() bool { return r.on && r.nopass }

// All reports whether the user may do everything.
func (r *Rights) All() bool {
	return r.commands == nil && r.allKeys && r.allChannels && r.databases == nil
}

// MayRun reports whether a command may be run, by its name in errors. Everybody
// may log in and leave.
func (r *Rights) MayRun(name string) bool {
	return r.commands == nil || r.commands[name] || BeforeLogin(name)
}

// mayTouch reports whether one rule allows all that is to be done to a key.
func (r *Rights) mayTouch(key []byte, read, write bool) bool {
	return r.allKeys || slices.ContainsFunc(r.keys, func(k keyRule) bool {
		return (k.read || !read) && (k.write || !write) && glob.Match(k.pattern, key)
	})
}

// MaySee reports whether a key may be listed.
func (r *Rights) MaySee(key string) bool { return r.mayTouch([]byte(key), false, false) }

// MayReadAll reports whether every key may be read.
func (r *Rights) MayReadAll() bool {
	return r.allKeys || slices.ContainsFunc(r.keys, func(k keyRule) bool { return k.read && k.pattern == "*" })
}

// MayDelete reports whether a key may be deleted.
func (r *Rights) MayDelete(key string) bool { return r.mayTouch([]byte(key), false, true) }

// MayUse reports whether a channel may be heard and sent to.
func (r *Rights) MayUse(channel string) bool {
	return r.MayListen(pubsub.Topic{Name: channel})
}

// MayListen reports whether a channel or a pattern may be subscribed to. As in
// Redis a pattern has to be just one of the user's.
func (r *Rights) MayListen(topic pubsub.Topic) bool {
	return r.allChannels || slices.ContainsFunc(r.channels, func(pattern string) bool {
		return topic.Pattern && pattern == topic.Name || !topic.Pattern && glob.Match(pattern, topic.Name)
	})
}

// Denial is what a user may not do, as a metric label.
type Denial uint8

const (
	Allowed Denial = iota
	DeniedCommand
	DeniedKey
	DeniedChannel
	Denials // how many there are
)

// String is the denial's label.
func (d Denial) String() string { return [...]string{"", "command", "key", "channel"}[d] }

// Denies says what in a command, with its name in errors, the user may not do.
func (r *Rights) Denies(name string, args [][]byte) Denial {
	if r.All() {
		return Allowed
	}
	if !r.MayRun(name) && !r.mayRunWith(name, args) || r.selectsDeniedDatabase(name, args) {
		return DeniedCommand
	}
	if !r.allKeys {
		for key, access := range descriptor.For(args).KeysIn(args) {
			if !r.mayTouch(key, access.Any(descriptor.Reads), access.Any(descriptor.Writes)) {
				return DeniedKey
			}
		}
	}
	if !r.mayUseEach(name, args) {
		return DeniedChannel
	}
	return Allowed
}

// mayUseEach reports whether the channels of a command may be used.
func (r *Rights) mayUseEach(name string, args [][]byte) bool {
	switch name {
	case "publish", "spublish":
		return r.MayUse(string(args[1]))
	case "subscribe", "psubscribe", "ssubscribe":
		return !slices.ContainsFunc(args[1:], func(arg []byte) bool {
			return !r.MayListen(pubsub.Topic{Name: string(arg), Pattern: name == "psubscribe"})
		})
	}
	return true
}

// Text is what a client is told, in Redis 7.0's words.
func (d Denial) Text(name string) string {
	const cannot = "NOPERM this user has no permissions to "
	switch d {
	case DeniedCommand:
		return cannot + "run the '" + name + "' command"
	case DeniedKey:
		return cannot + "access one of the keys used as arguments"
	case DeniedChannel:
		return cannot + "access one of the channels used as arguments"
	}
	return ""
}

// inScript is what a script is told.
func (r *Rights) inScript(args [][]byte) (errText string) {
	switch r.Denies(strings.ToLower(string(args[0])), args) {
	case DeniedCommand:
		return "ERR The user executing the script can't run this command or subcommand"
	case DeniedKey:
		return "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments"
	case DeniedChannel:
		return "ERR The user executing the script can't publish to the channel mentioned in the command"
	}
	return ""
}

// BeforeLogin reports whether a command is one of those that lead to AUTH, or
// away.
func BeforeLogin(name string) bool {
	return name == "hello" || name == "auth" || name == "quit" || name == "reset"
}
