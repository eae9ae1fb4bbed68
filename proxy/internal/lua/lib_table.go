package lua

import "math"

func tableLibrary() *Table {
	return Library(map[string]Value{
		"concat": Builtin(tableConcat),
		"getn":   pure("getn", tableGetn),
		"insert": builtinMany(tableInsert),
		"remove": Builtin(tableRemove),
		"sort":   builtinMany(tableSort),
		"unpack": builtinMany(baseUnpack), // Lua 5.2 and newer have it here
	}, "table.", "foreach foreachi maxn setn")
}

func tableGetn(a *arguments) Value { return Num(float64(a.table().length())) }

// tableInsert appends, or inserts at a position and moves up what follows.
func tableInsert(m *Machine, args []Value) error {
	a := m.arguments("insert", args)
	t := a.table()
	m.ret = m.ret[:0]
	end := t.length() + 1
	at := end
	if len(args) == 3 {
		at = toInt(a.number(1))
	}
	if len(args) != 2 && len(args) != 3 {
		a.throwf("wrong number of arguments to 'insert'")
	}
	if !a.step(1 + max(0, end-at)) {
		return a.err
	}
	for i := end; i > at && a.err == nil; i-- {
		a.setItem(t, i, t.item(i-1))
	}
	a.setItem(t, at, args[len(args)-1])
	return a.err
}

// tableRemove removes the last item, or one at a position.
func tableRemove(m *Machine, args []Value) (Value, error) {
	a := m.arguments("remove", args)
	t := a.table()
	end := t.length()
	at := a.intOr(1, end)
	if at < 1 || at > end || !a.step(1+end-at) {
		return Value{}, a.err
	}
	removed := t.item(at)
	for i := at; i < end && a.err == nil; i++ {
		a.setItem(t, i, t.item(i+1))
	}
	a.setItem(t, end, Value{})
	return removed, a.err
}

func tableConcat(m *Machine, args []Value) (Value, error) {
	a := m.arguments("concat", args)
	t := a.table()
	var between []byte
	if a.given(1) {
		between = a.text(1)
	}
	from, to := a.intOr(2, 1), a.intOr(3, t.length())
	var joined []byte
	for i := from; i <= to && a.err == nil; i++ {
		v := t.item(i)
		text, ok := v.Text()
		if !ok {
			if v.Unknown() {
				return v, m.Needs(&v)
			}
			return v, m.throwf("invalid value (%s) at index %d in table for 'concat'", v.typeName(), i)
		}
		if i > from {
			text = append(append(make([]byte, 0, len(between)+len(text)), between...), text...)
		}
		if a.make(len(text)) {
			joined = append(joined, text...)
		}
	}
	return Str(joined), a.err
}

func mathLibrary() *Table {
	return Library(map[string]Value{
		"abs":   mathFunc("abs", math.Abs),
		"ceil":  mathFunc("ceil", math.Ceil),
		"floor": mathFunc("floor", math.Floor),
		"sqrt":  mathFunc("sqrt", sqrt),
		"max":   mathFold("max", func(a, b float64) bool { return b > a }),
		"min":   mathFold("min", func(a, b float64) bool { return b < a }),
		"fmod":  mathPair("fmod", math.Mod),
		"pow":   mathPair("pow", pow),
		"huge":  Num(math.Inf(1)),
		"pi":    Num(math.Pi),

		"random":     Builtin(mathRandom),
		"randomseed": Procedure(mathRandomSeed),
	}, "math.", "acos asin atan atan2 cos cosh deg exp frexp ldexp log log10 mod modf rad sin sinh tan tanh")
}

func mathFunc(name string, f func(float64) float64) Value {
	return pure(name, func(a *arguments) Value { return Num(f(a.number(0))) })
}

func mathPair(name string, f func(x, y float64) float64) Value {
	return pure(name, func(a *arguments) Value {
		x, y := a.number(0), a.number(1)
		return Num(portableNaN(f(x, y), x, y))
	})
}

// mathFold picks one of the arguments; better says that b is to replace a.
func mathFold(name string, better func(a, b float64) bool) Value {
	return pure(name, func(a *arguments) Value {
		best := a.number(0)
		for i := 1; i < len(a.values) && a.err == nil; i++ {
			if x := a.number(i); better(best, x) {
				best = x
			}
		}
		return Num(best)
	})
}
