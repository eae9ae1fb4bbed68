package property

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode"

	"pgregory.net/rapid"
)

// unsupportedOptions are rejected by the proxy.
var unsupportedOptions = map[string]string{
	"ZRANGE": "BYLEX", "ZINTERSTORE": "COUNT", "ZUNIONSTORE": "COUNT",
}

// documentedOptions reads the commands of a server and their options from COMMAND DOCS.
func documentedOptions(c *client) map[string][]string {
	docs := c.do("COMMAND", "DOCS")
	if docs.failed() {
		c.t.Fatalf("the reference must be Redis 7.0 or newer: %v", docs)
	}
	options := map[string][]string{}
	for pair := range slices.Chunk(docs.items, 2) {
		options[strings.ToUpper(pair[0].text)] = optionsIn(pair[1])
	}
	return options
}

func optionsIn(doc reply) (options []string) {
	if token := doc.field("token").text; token != "" {
		options = append(options, token)
	}
	for _, argument := range doc.field("arguments").items {
		options = append(options, optionsIn(argument)...)
	}
	return options
}

// dataCommands reads from a server's command table which commands use keys, and whether they write.
func dataCommands(c *client) (writes map[string]bool) {
	writes = map[string]bool{}
	for _, info := range c.do("COMMAND").items {
		name := strings.ToUpper(info.items[0].text)
		for _, flag := range info.items[2].items {
			if isOneOf(flag.text, "readonly write") && !strings.HasPrefix(name, "EVAL") {
				writes[name] = flag.text == "write"
			}
		}
	}
	return writes
}

// keywords returns the last command of a form and its options.
func keywords(form string) (name string, options []string) {
	words := tokens(form[strings.LastIndex(form, ";")+1:])
	return words[0], slices.DeleteFunc(words[1:], func(w string) bool { return !unicode.IsUpper(rune(w[0])) })
}

// forms returns the forms of these types that the reference understands.
func (s *servers) forms(types ...string) (forms []string) {
	for _, kind := range types {
		for _, form := range syntax[kind] {
			name, options := keywords(form)
			known, ok := s.options[name]
			if ok && !slices.ContainsFunc(options, func(o string) bool { return !slices.Contains(known, o) }) {
				forms = append(forms, form)
			}
		}
	}
	return forms
}

// checkSyntaxIsComplete fails if the proxy's command table has a data command,
// or Redis documents an option of one, that is never generated.
func (s *servers) checkSyntaxIsComplete(t *testing.T) {
	generated := map[string][]string{}
	for _, form := range slices.Concat(slices.Collect(maps.Values(syntax))...) {
		name, options := keywords(form)
		generated[name] = append(generated[name], options...)
	}
	for name := range dataCommands(dial(t, s.proxyAddrs[0])) {
		if _, ok := generated[name]; !ok {
			t.Errorf("%s is missing from the syntax table", name)
		}
		for _, option := range s.options[name] {
			if !slices.Contains(generated[name], option) && unsupportedOptions[name] != option {
				t.Errorf("%s %s is missing from the syntax table", name, option)
			}
		}
	}
}

// usage is a command's name or one of its options, in a mode.
type usage struct {
	name, keyword string
	mode          mode
}

func (s *servers) count(c command, m mode, r reply) {
	for _, w := range c {
		if !r.failed() {
			s.succeeded[usage{c.name(), w.text, m}] = true
		}
	}
}

// uncovered returns the keywords of a form that have not been part of a successful command.
func (s *servers) uncovered(form string, m mode) []string {
	name, options := keywords(form)
	if m != pipeline && standsAlone(name) {
		return nil
	}
	return slices.DeleteFunc(append(options, name), func(w string) bool { return s.succeeded[usage{name, w, m}] })
}

// checkRemainingForms targets what the random sequences missed, so that with any
// seed every command and option is compared in every mode, and not only by its errors.
func (s *servers) checkRemainingForms(t *testing.T, types []string) {
	for _, kind := range types {
		for _, form := range s.forms(kind) {
			for _, m := range []mode{pipeline, transaction, script} {
				for _, keyword := range s.uncovered(form, m) {
					s.checkKeyword(t, kind, form, keyword, m)
				}
			}
		}
	}
}

// minFocusedRuns is how many sequences a keyword gets even if the first one covers it.
const minFocusedRuns = 4

func (s *servers) checkKeyword(t *testing.T, kind, form, keyword string, m mode) {
	name, _ := keywords(form)
	covered := func() bool { return s.succeeded[usage{name, keyword, m}] }
	if covered() {
		return
	}
	if !slices.Contains(allTypes, kind) {
		kind = "hash"
	}
	t.Run(name+"/"+keyword+"/"+string(m), func(t *testing.T) {
		property, started, passed := s.property(mixed, focusOn(syntax[kind][0], form, keyword, m)), 0, 0
		rapid.Check(t, func(t *rapid.T) {
			if shrinking := started > passed; shrinking || passed < minFocusedRuns || !covered() {
				started++
				property(t)
				passed++
			}
		})
		if !covered() {
			t.Errorf("%v never succeeded; raise -rapid.checks", keyword)
		}
	})
}
