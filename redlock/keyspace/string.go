package keyspace

import (
	"math"
	"slices"
	"strconv"

	"redlock-proxy/internal/catalog"
)

// storing is the growth of a key that becomes a string.
func (k *Keys) storing(name, text []byte) growth {
	return k.replacing(name, &entry{kind: kindString, text: text})
}

// store is setText within the size limit. It returns done, or an error if the group is full.
func (k *Keys) store(name, text []byte, ttl int64, done Reply) Reply {
	if errText := k.exceeds(k.storing(name, text)); errText != "" && ttl >= 0 {
		return overLimit(errText)
	}
	k.setText(name, text, ttl)
	return done
}

// setText makes a key a string, whatever it was. Without a ttl it has no end.
func (k *Keys) setText(name, text []byte, ttl int64) {
	e := &entry{kind: kindString, text: text}
	e.last(ttl)
	k.byName[string(name)] = e
	if k.touch(name); ttl < 0 {
		k.remove(name)
	}
}

// replace is like store, but the string keeps its TTL.
func (k *Keys) replace(name, text []byte, done Reply) Reply {
	if errText := k.exceeds(k.storing(name, text)); errText != "" {
		return overLimit(errText)
	}
	e, _ := k.find(name, kindString)
	k.create(name, e, kindString).text = text
	return done
}

var get = on(kindString, Reply{}, func(_ *Keys, e *entry, _ [][]byte) Reply { return bulk(e.text) })

func getDel(k *Keys, args [][]byte) Reply {
	r := get(k, args)
	if r.Kind == Bulk {
		k.remove(args[1])
	}
	return r
}

func getSet(k *Keys, args [][]byte) Reply {
	r := get(k, args)
	if r.Kind != Error {
		return k.store(args[1], args[2], 0, r)
	}
	return r
}

// getEx is GETEX key [EX s | PX ms | EXAT t | PXAT t | PERSIST].
func getEx(k *Keys, args [][]byte) Reply {
	var x Expiry
	if !x.ParseGetEx(args[2:]) {
		return fault(SyntaxError)
	}
	r := get(k, args)
	if r.Kind != Bulk {
		return r
	}
	ttl, errText := k.ttl(&x, "getex")
	switch e := k.get(args[1]); {
	case errText != "":
		return fault(errText)
	case x.Kept:
		persist(k, args)
	case ttl != 0:
		k.expire(args[1], e, ttl)
	}
	return r
}

// set is SET key value with options in any order.
func set(k *Keys, args [][]byte) Reply {
	o := SetOptions{Value: args[2]}
	if !o.Parse(args[3:]) {
		return fault(SyntaxError)
	}
	ttl, errText := k.ttl(&o.Expiry, "set")
	if errText != "" {
		return fault(errText)
	}
	before := Reply{}
	if o.Get || o.Compares() {
		if before = get(k, args); before.Kind == Error {
			return before
		}
	}
	e, _ := k.find(args[1], anyKind)
	done, errText := o.allows(e)
	if errText != "" {
		return fault(errText)
	}
	if done {
		if r := k.store(args[1], args[2], ttl, Reply{}); r.Kind == Error {
			return r
		}
		if o.Kept && e != nil {
			n := k.get(args[1])
			n.ttl, n.left, n.runs = e.ttl, e.left, e.runs
		}
	}
	switch {
	case o.Get:
		return before
	case !done:
		return Reply{}
	}
	return status("OK")
}

// allows reports whether SET may write over what is there.
func (o *SetOptions) allows(e *entry) (ok bool, errText string) {
	if e == nil {
		return o.When.MetByNone(), ""
	}
	return o.When.met(e.text, o.Operand)
}

// setWithin is SETEX and PSETEX key time value.
func setWithin(unit Unit, command string) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		ttl, errText := k.ttl(&Expiry{Unit: unit, Arg: args[2]}, command)
		if errText != "" {
			return fault(errText)
		}
		return k.store(args[1], args[3], ttl, status("OK"))
	}
}

func mget(k *Keys, args [][]byte) Reply {
	r := Reply{Kind: Array}
	for _, name := range args[1:] {
		v := Reply{}
		if e, ok := k.find(name, kindString); ok && e != nil {
			v = bulk(e.text)
		}
		r.Items = append(r.Items, v)
	}
	return r
}

func mset(k *Keys, args [][]byte) Reply {
	if len(args)%2 == 0 {
		return fault(catalog.WrongArity("mset"))
	}
	pairs := membersOf(args[1:], 2)
	sizes := make([]growth, len(pairs))
	for i, p := range pairs {
		sizes[i] = k.storing(p.name, p.value)
	}
	if errText := k.exceeds(sizes...); errText != "" {
		return overLimit(errText)
	}
	for _, p := range pairs {
		k.setText(p.name, p.value, 0)
	}
	return status("OK")
}

func msetNX(k *Keys, args [][]byte) Reply {
	if len(args)%2 == 0 {
		return fault(catalog.WrongArity("msetnx"))
	}
	for i := 1; i < len(args); i += 2 {
		if e, _ := k.find(args[i], anyKind); e != nil {
			return integer(0)
		}
	}
	if r := mset(k, args); r.Kind == Error {
		return r
	}
	return integer(1)
}

func strlen(_ *Keys, e *entry, _ [][]byte) Reply { return integer(len(e.text)) }

func getRange(k *Keys, args [][]byte) Reply {
	first, ok := ParseInt(args[2])
	last, ok2 := ParseInt(args[3])
	if !ok || !ok2 {
		return fault(NotInteger)
	}
	old := get(k, args)
	if old.Kind == Error {
		return old
	}
	return bulk(Substring(old.Text, first, last))
}

// Substring is what GETRANGE returns of a string.
func Substring(text []byte, first, last int64) []byte {
	if first < 0 && last < 0 && first > last {
		return nil
	}
	if last < 0 {
		last = max(last+int64(len(text)), 0)
	}
	from, to := span(first, last, len(text))
	return text[from:to:to]
}

func appendText(k *Keys, args [][]byte) Reply {
	old := get(k, args)
	if old.Kind == Error {
		return old
	}
	text := append(slices.Clip(old.Text), args[2]...)
	return k.replace(args[1], text, integer(len(text)))
}

// add is INCR and DECR.
func add(by int64) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply { return k.add(args, by) }
}

// addGiven is INCRBY and DECRBY.
func addGiven(sign int64) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		by, ok := ParseInt(args[2])
		switch {
		case !ok:
			return fault(NotInteger)
		case sign < 0 && by == math.MinInt64:
			return fault("ERR decrement would overflow")
		}
		return k.add(args, by*sign)
	}
}

func (k *Keys) add(args [][]byte, by int64) Reply {
	sum, errText := sumOf(get(k, args), by, NotInteger)
	if errText != "" {
		return fault(errText)
	}
	return k.replace(args[1], strconv.AppendInt(nil, sum, 10), integer(sum))
}

// sumOf adds to the number that GET or HGET has replied, which is 0 if there is none.
func sumOf(old Reply, by int64, bad string) (sum int64, errText string) {
	n, ok := ParseInt(old.Text)
	switch {
	case old.Kind == Error:
		return 0, string(old.Text)
	case old.Kind == Bulk && !ok:
		return 0, bad
	case by > 0 && n > math.MaxInt64-by, by < 0 && n < math.MinInt64-by:
		return 0, overflow
	}
	return n + by, ""
}

func addFloat(k *Keys, args [][]byte) Reply {
	sum, errText := floatSumOf(get(k, args), args[2], notFloat)
	if errText != "" {
		return fault(errText)
	}
	return k.replace(args[1], sum, bulk(sum))
}

// floatSumOf is sumOf for numbers with a fraction.
func floatSumOf(old Reply, by []byte, bad string) (sum []byte, errText string) {
	if old.Kind == Null {
		old.Text = []byte("0")
	}
	x, ok := parseLongDouble(old.Text)
	y, ok2 := parseLongDouble(by)
	switch {
	case old.Kind == Error:
		return nil, string(old.Text)
	case !ok:
		return nil, bad
	case !ok2:
		return nil, notFloat
	}
	if sum, ok = addFloats(x, y); !ok {
		return nil, "ERR increment would produce NaN or Infinity"
	}
	return sum, ""
}
