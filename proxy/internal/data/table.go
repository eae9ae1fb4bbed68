package data

import (
	"strconv"
	"strings"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/resp"
)

// table is what the server's COMMAND tells: where its commands have keys. Subcommands
// are listed like "xgroup|create".
type table map[string]*command

// command is one command. Its exported fields are those of builtin_commands.json.
type command struct {
	Name       string
	Keys       []places
	Write      bool
	Hidden     bool            // it may touch more keys than it names
	Container  bool            // it has subcommands
	Script     bool            // it runs others, …
	runs       []*acl.Foreign  // … which are these
	Scriptable bool            // it is one of them
	Shareable  bool            // see [Redis.MayShare]
	Categories map[string]bool // of its ACL, like "@admin"
}

// places is one key specification of Redis, see
// https://redis.io/docs/latest/develop/reference/key-specs/
type places struct {
	Word  string // they begin behind this word, …
	From  int    // … which is looked for from here on; without one they begin here
	Last  int    // behind the first; if negative, from the end
	Step  int
	Limit int // of what is left, 1/limit are keys

	Counted bool // their number is among the arguments, …
	Count   int  // … so far behind the beginning,
	First   int  // and the first key so far
}

func tableOf(r dial.Reply) *table {
	t := table{}
	for _, e := range r.Elements() {
		t.add(e.Elements())
	}
	if !t.followsRedis() {
		t = foreignTableOf(r)
	}
	t.linkScripts()
	return &t
}

// linkScripts records which commands a script can run.
func (t table) linkScripts() {
	var runs []*acl.Foreign
	for _, c := range t {
		if c.Scriptable {
			runs = append(runs, &acl.Foreign{Name: c.Name, Categories: c.Categories})
		}
	}
	for _, c := range t {
		if c.Script {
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
	c := &command{Name: strings.ToLower(e[0].Text), Categories: map[string]bool{}}
	flags := map[string]bool{}
	for _, flag := range e[2].Elements() {
		flags[flag.Text] = true
	}
	c.Write, c.Hidden = flags["write"], flags["movablekeys"]
	c.Keys = keyRangeOf(e)
	if len(e) > 6 {
		for _, category := range e[6].Elements() {
			c.Categories[category.Text] = true
		}
	}
	c.Script = flags["movablekeys"] && c.Categories["@scripting"]
	c.Container = len(e) > 9 && e[9].N > 0
	c.Scriptable = !flags["noscript"] && !c.Container
	c.Shareable = (c.Scriptable || c.Script) && len(c.Categories) > 0 && !c.Categories["@blocking"] && !flags["module"]
	if len(e) > 9 {
		c.Keys, c.Hidden = nil, flags["no_mandatory_keys"] // of scripts and functions
		for _, spec := range e[8].Elements() {
			if strings.Contains(fields(spec)["flags"].Text, "not_key") { // a shard channel
				continue
			}
			p, known := placesOf(fields(spec))
			c.Keys, c.Hidden = append(c.Keys, p), c.Hidden || !known
		}
		for _, sub := range e[9].Elements() {
			t.add(sub.Elements())
		}
	} else if known := (*builtinTable())[c.Name]; known != nil && flags["movablekeys"] {
		c.Keys = known.Keys // otherwise a lock key in XREAD or ZUNIONSTORE would read as absent
	}
	t[c.Name] = c
}

// keyRangeOf reads the first key, the last key and the step of an entry of COMMAND.
func keyRangeOf(e []dial.Reply) []places {
	first, last := int(e[3].Int()), int(e[4].Int())
	if first <= 0 {
		return nil
	}
	if last > 0 {
		last -= first
	}
	return []places{{From: first, Last: last, Step: max(int(e[5].Int()), 1)}}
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
		return places{Word: "STORE", From: 2, Step: 1}, false
	}
	at, how := fields(begin["spec"]), fields(find["spec"])
	number := func(r dial.Reply) int { return int(r.Int()) }
	return places{
		Word: at["keyword"].Text, From: number(at["index"]) + number(at["startfrom"]),
		Last: number(how["lastkey"]), Step: max(number(how["keystep"]), 1), Limit: number(how["limit"]),
		Counted: find["type"].Text == "keynum", Count: number(how["keynumidx"]), First: number(how["firstkey"]),
	}, true
}

// each calls visit with the keys of a command, and reports false as soon as that does.
func (p *places) each(args [][]byte, visit func(key []byte) bool) bool {
	first := p.begin(args)
	if first <= 0 || first >= len(args) {
		return true
	}
	last := first + p.Last
	switch {
	case p.Counted:
		if first+p.Count >= len(args) {
			return true
		}
		n, _ := strconv.Atoi(string(args[first+p.Count]))
		first += p.First
		last = first + min(n-1, len(args))*p.Step
	case p.Last < 0 && p.Limit > 1:
		last = first + (len(args)-first)/p.Limit + p.Last
	case p.Last < 0:
		last = len(args) + p.Last
	}
	for i := first; i <= min(last, len(args)-1); i += p.Step {
		if !visit(args[i]) {
			return false
		}
	}
	return true
}

// begin is where the keys begin, 0 if there are none.
func (p *places) begin(args [][]byte) int {
	if p.Word == "" {
		return p.From
	}
	i, way := p.From, 1
	if i < 0 {
		i, way = len(args)+i, -1
	}
	for ; 0 < i && i < len(args); i += way {
		if strings.EqualFold(string(args[i]), p.Word) {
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
	if c == nil || !c.Container || len(args) == 1 {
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
	return acl.Foreign{Name: c.Name, Categories: c.Categories, Write: c.Write, Keys: c.keysIn(args), Hidden: c.Hidden, Runs: c.runs}, true
}

func (c *command) keysIn(args [][]byte) (keys [][]byte) {
	for i := range c.Keys {
		c.Keys[i].each(args, func(key []byte) bool {
			keys = append(keys, key)
			return true
		})
	}
	return keys
}
