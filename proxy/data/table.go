package data

import (
	"strconv"
	"strings"

	"redlock-proxy/proxy/acl"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/resp"
)

// table is what the server's COMMAND tells: where its commands have keys. Subcommands
// are listed like "xgroup|create".
type table map[string]*command

// command is one command.
type command struct {
	name       string
	keys       []places
	write      bool
	hidden     bool            // it may touch more keys than it names
	container  bool            // it has subcommands
	script     bool            // it runs others, …
	runs       []*acl.Foreign  // … which are these
	scriptable bool            // it is one of them
	shareable  bool            // see [Redis.MayShare]
	categories map[string]bool // of its ACL, like "@admin"
}

// places is one key specification of Redis, see
// https://redis.io/docs/latest/develop/reference/key-specs/
type places struct {
	word  string // they begin behind this word, …
	from  int    // … which is looked for from here on; without one they begin here
	last  int    // behind the first; if negative, from the end
	step  int
	limit int // of what is left, 1/limit are keys

	counted bool // their number is among the arguments, …
	count   int  // … so far behind the beginning,
	first   int  // and the first key so far
}

func tableOf(r dial.Reply) *table {
	t := table{}
	for _, e := range r.Elements() {
		t.add(e.Elements())
	}
	t.linkScripts()
	return &t
}

// linkScripts records which commands a script can run.
func (t table) linkScripts() {
	var runs []*acl.Foreign
	for _, c := range t {
		if c.scriptable {
			runs = append(runs, &acl.Foreign{Name: c.name, Categories: c.categories})
		}
	}
	for _, c := range t {
		if c.script {
			c.runs = runs
		}
	}
}

// add adds a command and its subcommands. Servers before 7.0 tell of neither these nor
// specifications, but where the first keys are.
func (t table) add(e []dial.Reply) {
	if len(e) < 6 {
		return
	}
	c := &command{name: strings.ToLower(e[0].Text), categories: map[string]bool{}}
	flags := map[string]bool{}
	for _, flag := range e[2].Elements() {
		flags[flag.Text] = true
	}
	c.write, c.hidden = flags["write"], flags["movablekeys"]
	if first := int(e[3].Int()); first > 0 {
		last := int(e[4].Int())
		if last > 0 {
			last -= first
		}
		c.keys = []places{{from: first, last: last, step: max(int(e[5].Int()), 1)}}
	}
	if len(e) > 6 {
		for _, category := range e[6].Elements() {
			c.categories[category.Text] = true
		}
	}
	c.script = flags["movablekeys"] && c.categories["@scripting"]
	c.container = len(e) > 9 && e[9].N > 0
	c.scriptable = !flags["noscript"] && !c.container
	c.shareable = (c.scriptable || c.script) && len(c.categories) > 0 && !c.categories["@blocking"] && !flags["module"]
	if len(e) > 9 {
		c.keys, c.hidden = nil, flags["no_mandatory_keys"] // of scripts and functions
		for _, spec := range e[8].Elements() {
			if strings.Contains(fields(spec)["flags"].Text, "not_key") { // a shard channel
				continue
			}
			p, known := placesOf(fields(spec))
			c.keys, c.hidden = append(c.keys, p), c.hidden || !known
		}
		for _, sub := range e[9].Elements() {
			t.add(sub.Elements())
		}
	}
	t[c.name] = c
}

// fields are those of a map.
func fields(r dial.Reply) map[string]dial.Reply {
	m := map[string]dial.Reply{}
	for e := r.Elements(); len(e) >= 2; e = e[2:] {
		m[e[0].Text] = e[1]
	}
	return m
}

// placesOf reads a key specification. Redis says of some that they are not known: those of
// SORT, which has patterns of keys, and one key behind STORE.
func placesOf(spec map[string]dial.Reply) (p places, known bool) {
	begin, find := fields(spec["begin_search"]), fields(spec["find_keys"])
	if begin["type"].Text == "unknown" || find["type"].Text == "unknown" {
		return places{word: "STORE", from: 2, step: 1}, false
	}
	at, how := fields(begin["spec"]), fields(find["spec"])
	number := func(r dial.Reply) int { return int(r.Int()) }
	return places{
		word: at["keyword"].Text, from: number(at["index"]) + number(at["startfrom"]),
		last: number(how["lastkey"]), step: max(number(how["keystep"]), 1), limit: number(how["limit"]),
		counted: find["type"].Text == "keynum", count: number(how["keynumidx"]), first: number(how["firstkey"]),
	}, true
}

// each calls visit with the keys of a command, until that returns false.
func (p *places) each(args [][]byte, visit func(key []byte) bool) {
	first := p.begin(args)
	if first <= 0 || first >= len(args) {
		return
	}
	last := first + p.last
	switch {
	case p.counted:
		if first+p.count >= len(args) {
			return
		}
		n, _ := strconv.Atoi(string(args[first+p.count]))
		first += p.first
		last = first + min(n-1, len(args))*p.step
	case p.last < 0 && p.limit > 1:
		last = first + (len(args)-first)/p.limit + p.last
	case p.last < 0:
		last = len(args) + p.last
	}
	for i := first; i <= min(last, len(args)-1); i += p.step {
		if !visit(args[i]) {
			return
		}
	}
}

// begin is where the keys begin, 0 if there are none.
func (p *places) begin(args [][]byte) int {
	if p.word == "" {
		return p.from
	}
	i, way := p.from, 1
	if i < 0 {
		i, way = len(args)+i, -1
	}
	for ; 0 < i && i < len(args); i += way {
		if strings.EqualFold(string(args[i]), p.word) {
			return i + 1
		}
	}
	return 0
}

// find returns the command, or its subcommand that args ask for; nil if the server has
// none, or has not been asked yet.
func (r *Redis) find(args [][]byte) *command { return r.table.Load().find(args) }

func (t *table) find(args [][]byte) *command {
	if t == nil {
		return nil
	}
	var buf [64]byte
	name := resp.Fold(buf[:], args[0])
	c := (*t)[string(name)]
	if c == nil || !c.container || len(args) == 1 {
		return c
	}
	name = append(name, '|')
	if sub := (*t)[string(append(name, resp.Fold(buf[len(name):], args[1])...))]; sub != nil {
		return sub
	}
	return c
}

// Describe tells what a command is, for who asks whether a user may run it; false if the
// server has no such one, or is not there.
func (r *Redis) Describe(args [][]byte) (f acl.Foreign, known bool) {
	c := r.find(args)
	if c == nil {
		return f, false
	}
	return acl.Foreign{Name: c.name, Categories: c.categories, Write: c.write, Keys: c.keysIn(args), Hidden: c.hidden, Runs: c.runs}, true
}

func (c *command) keysIn(args [][]byte) (keys [][]byte) {
	for i := range c.keys {
		c.keys[i].each(args, func(key []byte) bool {
			keys = append(keys, key)
			return true
		})
	}
	return keys
}
