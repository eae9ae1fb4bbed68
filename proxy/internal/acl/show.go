package acl

import (
	"slices"
	"strings"
)

// Shown is a user's rights as ACL GETUSER shows them.
type Shown struct {
	Flags, Passwords         []string
	Commands, Keys, Channels []string // rules
}

// hiddenPassword stands for a password's hash, which nobody has to know.
const hiddenPassword = "#(hidden)"

// Show tells the rights; known is false if there is no such user.
func (r *Rights) Show() (s Shown, known bool) {
	s = Shown{
		Flags:     []string{"off"},
		Passwords: slices.Repeat([]string{hiddenPassword}, len(r.passwords)),
		Commands:  r.rules,
		Keys:      r.keyRules(),
		Channels:  r.channelRules(),
	}
	if r.on {
		s.Flags[0] = "on"
	}
	if r.nopass {
		s.Flags = append(s.Flags, "nopass")
	}
	return s, r != nobody
}

// String is the rules, without passwords.
func (r *Rights) String() string {
	s, _ := r.Show()
	words := slices.Concat(s.Flags, s.Passwords, s.Keys)
	if !r.allChannels {
		words = append(words, "resetchannels")
	}
	return strings.Join(slices.Concat(words, s.Channels, r.databaseRules(), s.Commands), " ")
}

func (r *Rights) keyRules() []string {
	if r.allKeys {
		return []string{"~*"}
	}
	var list []string
	for _, k := range r.keys {
		switch {
		case k.read && k.write:
			list = append(list, "~"+k.pattern)
		case k.read:
			list = append(list, "%R~"+k.pattern)
		default:
			list = append(list, "%W~"+k.pattern)
		}
	}
	return list
}

func (r *Rights) channelRules() []string {
	if r.allChannels {
		return []string{"&*"}
	}
	var list []string
	for _, pattern := range r.channels {
		list = append(list, "&"+pattern)
	}
	return list
}
