package lua

import "math"

func tableLibrary() *Table {
	return Library(map[string]Value{
		"concat": Builtin(tableConcat),
		"getn":   Builtin(tableGetn),
		"insert": builtinMany(tableInsert),
		"remove": Builtin(tableRemove),
		"sort":   builtinMany(tableSort),
		"unpack": builtinMany(baseUnpack), // Lua 5.2 and newer have it here
	}, "table.", "foreach foreachi maxn setn")
}

func tableGetn(m *Machine, args []Value) (Value, error) {
	t, err := m.tableArg(args, "getn")
	if err != nil {
		return Value{}, err
	}
	return Num(float64(t.length())), nil
}

// tableInsert appends, or inserts at a position and moves up what follows.
func tableInsert(m *Machine, args []Value) error {
	t, err := m.tableArg(args, "insert")
	if err != nil {
		return err
	}
	m.ret = m.ret[:0]
	end := t.length() + 1
	at := end
	switch len(args) {
	case 2:
	case 3:
		n, err := m.numberArg(args, 1, "insert")
		if err != nil {
			return err
		}
		at = toInt(n)
	default:
		return m.throwf("wrong number of arguments to 'insert'")
	}
	if err := m.Step(1 + max(0, end-at)); err != nil {
		return err
	}
	for i := end; i > at; i-- {
		if err := m.setItem(t, i, t.item(i-1)); err != nil {
			return err
		}
	}
	return m.setItem(t, at, args[len(args)-1])
}

func (m *Machine) setItem(t *Table, i int, v Value) error {
	key := Num(float64(i))
	return m.setField(t, &key, v, m.frame.line)
}

// tableRemove removes the last item, or one at a position.
func tableRemove(m *Machine, args []Value) (Value, error) {
	t, err := m.tableArg(args, "remove")
	if err != nil {
		return Value{}, err
	}
	end := t.length()
	at, err := m.intArg(args, 1, "remove", end)
	if err != nil || at < 1 || at > end {
		return Value{}, err
	}
	removed := t.item(at)
	if err := m.Step(1 + end - at); err != nil {
		return Value{}, err
	}
	for i := at; i < end; i++ {
		if err := m.setItem(t, i, t.item(i+1)); err != nil {
			return Value{}, err
		}
	}
	return removed, m.setItem(t, end, Value{})
}

func tableConcat(m *Machine, args []Value) (Value, error) {
	t, err := m.tableArg(args, "concat")
	if err != nil {
		return Value{}, err
	}
	var between []byte
	if len(args) > 1 && args[1].Kind != KindNil {
		if between, err = m.stringArg(args, 1, "concat"); err != nil {
			return Value{}, err
		}
	}
	from, err := m.intArg(args, 2, "concat", 1)
	if err != nil {
		return Value{}, err
	}
	to, err := m.intArg(args, 3, "concat", t.length())
	if err != nil {
		return Value{}, err
	}
	var joined []byte
	for i := from; i <= to; i++ {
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
		if err := m.Make(len(text)); err != nil {
			return v, err
		}
		joined = append(joined, text...)
	}
	return Str(joined), nil
}

func mathLibrary() *Table {
	return Library(map[string]Value{
		"abs":   mathFunc("abs", math.Abs),
		"ceil":  mathFunc("ceil", math.Ceil),
		"floor": mathFunc("floor", math.Floor),
		"sqrt":  mathFunc("sqrt", math.Sqrt),
		"max":   mathFold("max", func(a, b float64) bool { return b > a }),
		"min":   mathFold("min", func(a, b float64) bool { return b < a }),
		"fmod":  mathPair("fmod", math.Mod),
		"pow":   mathPair("pow", math.Pow),
		"huge":  Num(math.Inf(1)),
		"pi":    Num(math.Pi),

		"random":     Builtin(mathRandom),
		"randomseed": Procedure(mathRandomSeed),
	}, "math.", "acos asin atan atan2 cos cosh deg exp frexp ldexp log log10 mod modf rad sin sinh tan tanh")
}

func mathFunc(name string, f func(float64) float64) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		x, err := m.numberArg(args, 0, name)
		return Num(f(x)), err
	})
}

func mathPair(name string, f func(x, y float64) float64) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		x, err := m.numberArg(args, 0, name)
		if err != nil {
			return Value{}, err
		}
		y, err := m.numberArg(args, 1, name)
		return Num(f(x, y)), err
	})
}

// mathFold picks one of the arguments; better says that b is to replace a.
func mathFold(name string, better func(a, b float64) bool) Value {
	return Builtin(func(m *Machine, args []Value) (Value, error) {
		best, err := m.numberArg(args, 0, name)
		for i := 1; i < len(args) && err == nil; i++ {
			var x float64
			if x, err = m.numberArg(args, i, name); better(best, x) {
				best = x
			}
		}
		return Num(best), err
	})
}
