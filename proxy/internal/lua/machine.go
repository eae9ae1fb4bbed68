package lua

import (
	"errors"
	"fmt"

	"redlock-proxy/internal/fault"
)

// Bounds of one run of a script. A lock script needs some dozens of steps; a
// loop that uses all of them takes a few milliseconds.
const (
	maxSteps   = 200_000
	maxMemory  = 1 << 20 // of what the script makes, freed or not
	maxCalls   = 64      // of functions inside each other
	maxStack   = 8 << 10 // values: locals and arguments
	bytesAStep = 1 << 10 // comparing or copying this much counts as one step

	bytesAKeyStep = bytesAStep / 2 / fewFields // a key is compared with several
)

// StepsOf is how many steps comparing or copying n bytes counts as.
func StepsOf(n int) int { return n / bytesAStep }

// How a run ends early. The details are in the machine.
var (
	// ErrThrown is an error of the script's own, in [Machine.Thrown], which
	// pcall catches.
	ErrThrown = errors.New("script: error")
	// ErrUnknown says that the run needs what is unknown.
	ErrUnknown = errors.New("script: an unknown value is needed")
	// ErrRefused says that the script is outside what is modelled here, for
	// the reason in [Machine.Refusal]. Nothing catches it.
	ErrRefused = errors.New("script: refused")
)

// Host is who runs scripts. Its builtins find it in [Machine.Host].
type Host interface {
	// Same reports whether the unknown string with this number is b.
	Same(unknown int, b []byte) (bool, error)
	// Unlearnable is the error for a number that stays unknown and is needed.
	Unlearnable(v Value) error
}

// Func is a function: a builtin, which has one or many, or a closure.
type Func struct {
	one  func(m *Machine, args []Value) (Value, error)
	many func(m *Machine, args []Value) error // results in Machine.ret

	proto *proto
	up    []*Value
}

// frame is one call of a Lua function.
type frame struct {
	base     int // where its locals begin on the stack
	varargs  int // where its extra arguments begin, and how many there are
	nvarargs int
	boxes    []*Value // its captured locals
	up       []*Value
	line     int // of what it does, for error messages
}

// Machine runs scripts, one after the other. It is not safe for concurrent
// use, and its values live until the next run.
type Machine struct {
	Host Host
	// Large, if set, precedes each allocation of a run that has made more than 64 KiB. It may wait.
	Large func()
	// Seed is the state of math.random after each Start. Runs that must reach
	// the same result need the same seed.
	Seed    uint64
	random  rand48
	strings *Table // whose functions are the methods of strings

	pureArgs arguments // see pure; they would otherwise be allocated for each call

	steps, memory int // what is left of them
	allowed       int // steps in all
	allowedMemory int
	stack         []Value
	top, high     int // the end of what is used, now and ever
	ret           []Value
	frames        [maxCalls]frame
	frame         *frame
	depth         int
	deepest       int // how many frames were used since the last release
	catchers      int // calls of pcall that are running

	keys, argv Table
	globals    *Table   // _G, once a script has used it
	tables     []*Table // used again by the next run
	ntables    int

	Thrown     Value       // what the script threw last
	ThrownLine int         // and where
	Refusal    string      // completes "this script …"
	Cause      fault.Cause // of the error that ended the run
	native     bool        // a builtin runs that no Lua code called
	method     bool        // it was called as value:name(…)
}

// NewMachine returns a machine for the scripts of host.
func NewMachine(host Host) *Machine {
	return &Machine{Host: host, strings: stringLib}
}

// Start lets the scripts that follow, together, use all that is within bounds.
func (m *Machine) Start() {
	m.steps, m.allowed, m.memory, m.allowedMemory = maxSteps, maxSteps, maxMemory, maxMemory
	m.top, m.depth, m.ret = 0, 0, m.ret[:0]
	for i := range m.ntables {
		m.tables[i].reset()
	}
	m.ntables = 0
	m.keys.reset()
	m.argv.reset()
	m.frame, m.catchers = &m.frames[0], 0
	m.Thrown, m.Refusal, m.Cause = Value{}, "", fault.Client
	m.random = rand48(m.Seed)
}

func fillTable(t *Table, from [][]byte) {
	t.reset()
	for _, b := range from {
		t.arr = append(t.arr, Str(b))
	}
}

// Release drops every reference to what was run.
func (m *Machine) Release() {
	const keepStack, keepTables = 1 << 10, 64
	m.Start()
	m.globals, m.pureArgs = nil, arguments{}
	clear(m.stack[:m.high])
	clear(m.ret[:cap(m.ret)])
	clear(m.frames[:m.deepest])
	m.high, m.deepest = 0, 0
	if len(m.stack) > keepStack {
		m.stack, m.ret = nil, nil
	}
	if len(m.tables) > keepTables {
		m.tables = nil
	}
}

// Run runs a script. The result is what it returns, or what it throws if err is
// ErrThrown.
func (m *Machine) Run(script *Func, keys, args [][]byte) (Value, error) {
	fillTable(&m.keys, keys)
	fillTable(&m.argv, args)
	m.native = false
	if err := m.callLua(script, m.top); err != nil {
		return m.Thrown, err
	}
	return nth(m.ret, 0), nil
}

// Catches reports whether an error would be caught by the script.
func (m *Machine) Catches() bool { return m.catchers > 0 }

// Needs ends a run that cannot go on without these values, not all known.
func (m *Machine) Needs(values ...*Value) error {
	for _, v := range values {
		if v.Kind == KindUnknownNumber && v.Str != nil {
			return m.Host.Unlearnable(*v)
		}
	}
	return ErrUnknown
}

// Step counts work. Everything whose cost the script can multiply counts.
func (m *Machine) Step(n int) error {
	if m.steps -= n; m.steps < 0 {
		return m.exceed("takes more than %d steps", m.allowed)
	}
	return nil
}

// Allow lets the scripts that follow, until the next Start, take so many steps more.
func (m *Machine) Allow(more int) {
	m.steps += more
	m.allowed += more
}

// AllowMemory is [Machine.Allow] for bytes of memory.
func (m *Machine) AllowMemory(more int) {
	m.memory += more
	m.allowedMemory += more
}

const largeMemory = 64 << 10 // see [Machine.Large]

// Charge counts memory.
func (m *Machine) Charge(bytes int) error {
	if m.memory -= bytes; m.memory < 0 {
		return m.exceed("needs more than %d KiB of memory", m.allowedMemory>>10)
	}
	if m.allowedMemory-m.memory > largeMemory && m.Large != nil {
		m.Large()
	}
	return nil
}

// Refuse ends the run: the script is outside what is modelled here.
func (m *Machine) Refuse(format string, args ...any) error {
	m.Refusal, m.Cause = fmt.Sprintf(format, args...), fault.Unsupported
	return ErrRefused
}

// exceed is Refuse for a script that exceeds a limit.
func (m *Machine) exceed(format string, args ...any) error {
	m.Refusal, m.Cause = fmt.Sprintf(format, args...), fault.Limit
	return ErrRefused
}

// Throw raises a Lua error with any value.
func (m *Machine) Throw(v Value) error {
	m.Thrown, m.ThrownLine = v, m.frame.line
	return ErrThrown
}

// throwf raises an error of the language itself, with its place in front.
func (m *Machine) throwf(format string, args ...any) error {
	return m.Throw(Str(fmt.Appendf(m.place(1), format, args...)))
}

// throwAt is throwf for an error at another line than that of the last call.
func (m *Machine) throwAt(line int, format string, args ...any) error {
	m.frame.line = line
	return m.throwf(format, args...)
}

// place is "user_script:<line>: " for the Lua function that many levels up
// from a builtin, and nothing if there is none.
func (m *Machine) place(level int) []byte {
	if m.native || level < 1 || level > m.depth {
		return nil
	}
	return fmt.Appendf(nil, "user_script:%d: ", m.frames[m.depth-level].line)
}

// NewTable returns an empty table.
func (m *Machine) NewTable() (*Table, error) {
	if err := m.Charge(costTable); err != nil {
		return nil, err
	}
	if m.ntables == len(m.tables) {
		m.tables = append(m.tables, new(Table))
	}
	m.ntables++
	return m.tables[m.ntables-1], nil
}

// push puts a value on the stack.
func (m *Machine) push(v Value) error {
	if err := m.reserve(1); err != nil {
		return err
	}
	m.stack[m.top-1] = v
	return nil
}

// reserve raises the stack by n values, whatever they are.
func (m *Machine) reserve(n int) error {
	end := m.top + n
	if end > maxStack {
		return m.exceed("needs more than %d locals and arguments at once", maxStack)
	}
	if end > len(m.stack) {
		bigger := make([]Value, max(2*len(m.stack), end, 64))
		copy(bigger, m.stack[:m.top])
		m.stack = bigger
	}
	m.top = end
	m.high = max(m.high, end)
	return nil
}

// call calls fn with the values on the stack from base on, and takes them off.
// The results are in m.ret until the next call.
func (m *Machine) call(fn *Func, base int) error {
	switch {
	case fn.one != nil:
		v, err := fn.one(m, m.stack[base:m.top])
		m.top, m.ret = base, append(m.ret[:0], v)
		return err
	case fn.many != nil:
		err := fn.many(m, m.stack[base:m.top])
		m.top = base
		return err
	}
	return m.callLua(fn, base)
}

// callback calls fn from a builtin and returns its first result.
func (m *Machine) callback(fn *Func, args ...Value) (Value, error) {
	return m.invoke(fn, true, args)
}

// invoke calls fn, from a builtin or for an operator, and returns its first result.
func (m *Machine) invoke(fn *Func, fromBuiltin bool, args []Value) (Value, error) {
	base, native, method := m.top, m.native, m.method
	if err := m.Step(1 + len(args)); err != nil {
		return Value{}, err
	}
	if err := m.pushAll(args); err != nil {
		return Value{}, err
	}
	m.native, m.method = fromBuiltin && fn.proto == nil, false
	err := m.call(fn, base)
	m.native, m.method = native, method
	if err != nil || len(m.ret) == 0 {
		return Value{}, err
	}
	return m.ret[0], nil
}

func (m *Machine) callLua(fn *Func, base int) error {
	if m.depth == maxCalls {
		return m.exceed("nests function calls more than %d deep", maxCalls)
	}
	p, args, caller := fn.proto, m.top-base, m.frame
	f := &m.frames[m.depth]
	*f = frame{base: m.top, up: fn.up, line: p.line}
	if p.vararg && args > len(p.params) {
		f.varargs, f.nvarargs = base+len(p.params), args-len(p.params)
	}
	if err := m.reserve(p.slots); err != nil {
		return err
	}
	clear(m.stack[f.base:m.top])
	if p.boxes > 0 {
		if err := m.Charge(p.boxes * 2 * costItem); err != nil {
			return err
		}
		f.boxes = make([]*Value, p.boxes)
	}
	m.depth++
	m.deepest = max(m.deepest, m.depth)
	m.frame = f
	for i, l := range p.params {
		m.declare(l, nth(m.stack[base:base+args], i))
	}
	m.ret = m.ret[:0]
	flow, err := execBlock(m, p.body)
	if flow != flowReturn {
		m.ret = m.ret[:0]
	}
	m.depth--
	m.top, m.frame = base, caller
	return err
}

// declare gives a local variable that comes into scope its first value.
func (m *Machine) declare(l *variable, v Value) {
	if l.box < 0 {
		m.stack[m.frame.base+l.slot] = v
		return
	}
	m.frame.boxes[l.box] = new(v) // not &v, which would cost every local an allocation
}

// local is where a local variable of the running function is.
func (m *Machine) local(l *variable) *Value {
	if l.box < 0 {
		return &m.stack[m.frame.base+l.slot]
	}
	return m.frame.boxes[l.box]
}

// equal is the == operator. An unknown string equals no string; that it was
// compared with one makes this one a candidate for the key's value.
func (m *Machine) equal(a, b *Value) (bool, error) {
	if a.Kind < KindUnknownString && b.Kind < KindUnknownString {
		if a.Kind == KindString && len(a.Str) == len(b.Str) && len(a.Str) >= bytesAStep {
			if err := m.Step(len(a.Str) / bytesAStep); err != nil {
				return false, err
			}
		}
		return rawEqual(a, b), nil
	}
	if b.Kind == KindUnknownString {
		a, b = b, a
	}
	switch {
	case a.Kind == KindUnknownString && b.Kind == KindString:
		return m.Host.Same(int(a.Num), b.Str)
	case a.Kind == KindUnknownString && b.Kind == KindUnknownString && a.Num == b.Num:
		return true, nil
	case a.typeName() == b.typeName():
		return false, m.Needs(a, b)
	}
	return false, nil
}
