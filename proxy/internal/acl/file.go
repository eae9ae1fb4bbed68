package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// Faults is what is wrong with a file of users, a line for each fault. It
// never repeats a word of the file, which may be a password in the wrong place.
type Faults []string

func (f Faults) Error() string { return strings.Join(f, "\n") }

// Misconfigured says that it is the operator's fault.
func (Faults) Misconfigured() {}

// parse reads the lines "user NAME rule …". Its error is Faults.
func parse(path, text string, names *Commands) (map[string]*Rights, error) {
	if strings.Contains(text, "u\x00s\x00e\x00r") {
		return nil, Faults{path + ": the file is UTF-16 without a byte order mark; save it as UTF-8"}
	}
	if !strings.Contains(text, "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	found := map[string]*Rights{}
	var faults Faults
	for i, line := range strings.Split(text, "\n") {
		words := splitLine(line, names)
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		r, word, fault := parseUser(words, names)
		if fault == "" && found[words[1]] != nil {
			word, fault = 2, "duplicate user; define each user on one line"
		}
		if fault != "" {
			faults = append(faults, fmt.Sprintf("%s: line %d, word %d: %s", path, i+1, word, fault))
			continue
		}
		found[words[1]] = r
	}
	if len(faults) > 0 {
		return nil, faults
	}
	return found, nil
}

// splitLine splits at any white space if that gives a valid line. Otherwise it
// splits like Redis, whose names and patterns may contain non-ASCII spaces.
func splitLine(line string, names *Commands) []string {
	line = strings.TrimPrefix(line, "\uFEFF") // from concatenated files
	words := strings.Fields(line)
	if len(words) == 0 {
		return nil
	}
	if _, _, fault := parseUser(words, names); fault == "" {
		return words
	}
	return strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) })
}

// parseUser reads one line. Otherwise it says which word, from 1, is wrong.
func parseUser(words []string, names *Commands) (r *Rights, word int, fault string) {
	switch {
	case words[0] != "user":
		return nil, 1, `a line must start with "user"`
	case len(words) < 2 || strings.TrimSpace(words[1]) == "":
		return nil, 2, "missing user name"
	}
	r = &Rights{commands: map[string]bool{}, rules: []string{"-@all"}}
	for i, rule := range words[2:] {
		if fault := r.apply(rule, names); fault != "" {
			return nil, i + 3, fault
		}
	}
	return r, 0, ""
}

// apply applies one rule, or says what is wrong with it.
func (r *Rights) apply(rule string, names *Commands) (fault string) {
	switch strings.ToLower(rule) {
	case "on":
		r.on = true
	case "off":
		r.on = false
	case "nopass":
		r.nopass, r.passwords = true, nil
	case "resetpass":
		r.nopass, r.passwords = false, nil
	case "sanitize-payload", "skip-sanitize-payload": // about RESTORE, which is not served
	case "allkeys":
		return r.apply("~*", names)
	case "resetkeys":
		r.allKeys, r.keys = false, nil
	case "allchannels":
		return r.apply("&*", names)
	case "resetchannels":
		r.allChannels, r.channels = false, nil
	case "allcommands":
		return r.apply("+@all", names)
	case "nocommands":
		return r.apply("-@all", names)
	case "alldbs":
		r.databases = nil
	case "resetdbs":
		r.databases = []int{}
	case "reset":
		*r = Rights{commands: map[string]bool{}, rules: []string{"-@all"}}
	default:
		return r.applyOperand(rule, names)
	}
	return ""
}

// applyOperand applies a rule that begins with what it is.
func (r *Rights) applyOperand(rule string, names *Commands) (fault string) {
	if list, ok := strings.CutPrefix(strings.ToLower(rule), "db="); ok {
		return r.setDatabases(list)
	}
	operand := rule[1:]
	switch rule[0] {
	case '>':
		r.passwords, r.nopass = append(r.passwords, sha256.Sum256([]byte(operand))), false
	case '#':
		sum, err := hex.DecodeString(operand)
		if err != nil || len(sum) != sha256.Size {
			return "a password hash must be 64 hexadecimal digits (SHA-256); put comments on their own line"
		}
		r.passwords, r.nopass = append(r.passwords, [sha256.Size]byte(sum)), false
	case '~':
		return r.addKeys(keyRule{operand, true, true})
	case '%':
		flags, pattern, ok := strings.Cut(operand, "~")
		flags = strings.ToUpper(flags)
		k := keyRule{pattern, strings.Contains(flags, "R"), strings.Contains(flags, "W")}
		if !ok || strings.Trim(flags, "RW") != "" || !k.read && !k.write {
			return "a key permission must be %R~pattern, %W~pattern or %RW~pattern"
		}
		return r.addKeys(k)
	case '&':
		r.channels = append(r.channels, operand)
		r.allChannels = r.allChannels || operand == "*"
	case '+', '-':
		return r.applyCommands(rule[0] == '+', strings.ToLower(operand), names)
	case '(':
		return "selectors are not supported; give the user one set of rules"
	default:
		return "unknown rule; see docs/security.md#acl-users"
	}
	return ""
}

func (r *Rights) addKeys(k keyRule) (fault string) {
	r.keys = append(r.keys, k)
	r.allKeys = r.allKeys || k == keyRule{"*", true, true}
	return ""
}

// applyCommands applies +name, -name, +@category and -@category.
func (r *Rights) applyCommands(may bool, what string, names *Commands) (fault string) {
	var list []string
	category, isCategory := strings.CutPrefix(what, "@")
	switch {
	case what == "@all":
		r.rules, r.firstArguments = nil, nil
		if r.commands = nil; !may {
			r.commands = map[string]bool{}
		}
	case isCategory:
		var ok bool
		if list, ok = names.In(category); !ok && !knownToServers(what) {
			return "unknown command category; see ACL CAT"
		}
	default:
		list = names.Named(what)
		known := list != nil || may && r.allowFirstArgument(what) || names.inert[what] || knownToServers(what)
		if !known {
			return "unknown command"
		}
	}
	if r.commands == nil && !may && len(list) > 0 {
		r.commands = map[string]bool{}
		for _, name := range names.all {
			r.commands[name] = true
		}
	}
	for _, name := range list {
		delete(r.firstArguments, name)
		if r.commands != nil {
			r.commands[name] = may
		}
	}
	r.rules = append(r.rules, map[bool]string{true: "+", false: "-"}[may]+what)
	return ""
}
