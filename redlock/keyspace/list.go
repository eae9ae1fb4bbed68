package keyspace

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"redlock-proxy/internal/catalog"
)

// push is LPUSH and RPUSH; if only that, LPUSHX and RPUSHX, to a list that is there.
func push(left, there bool) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		e, ok := k.find(args[1], kindList)
		switch {
		case !ok:
			return fault(WrongType)
		case e == nil && there:
			return integer(0)
		}
		if errText := k.exceeds(k.adding(args[1], kindList, len(args)-2, lengthOfAll(args[2:]))); errText != "" {
			return overLimit(errText)
		}
		return integer(k.push(args[1], left, args[2:]...))
	}
}

// push adds elements to an end of a list that may be absent, and returns its length.
func (k *Keys) push(name []byte, left bool, elements ...[]byte) int {
	e := k.create(name, k.get(name), kindList)
	if left {
		added := slices.Clone(elements)
		slices.Reverse(added)
		e.list = append(added, e.list...)
	} else {
		e.list = append(e.list, elements...)
	}
	e.listBytes += lengthOfAll(elements)
	k.pushed = append(k.pushed, name)
	return len(e.list)
}

// pop is LPOP and RPOP key [count].
func pop(left bool) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		count, errText := popCount(args, catalog.WrongArity(strings.ToLower(string(args[0]))))
		if errText != "" {
			return fault(errText)
		}
		e, ok := k.find(args[1], kindList)
		switch {
		case !ok:
			return fault(WrongType)
		case e == nil && len(args) == 2:
			return Reply{}
		case e == nil:
			return Reply{Kind: NullArray}
		case count == 0:
			return Reply{Kind: Array}
		}
		taken := k.take(args[1], e, left, int(min(count, int64(len(e.list)))))
		if len(args) == 2 {
			return bulk(taken[0])
		}
		return list(Array, taken)
	}
}

// take removes n elements from an end of a list, and returns them in the order in which
// they were reached.
func (k *Keys) take(name []byte, e *entry, left bool, n int) (taken [][]byte) {
	if left {
		taken, e.list = e.list[:n:n], e.list[n:]
	} else {
		rest := len(e.list) - n
		taken = slices.Clone(e.list[rest:])
		slices.Reverse(taken)
		e.list = e.list[:rest:rest]
	}
	e.listBytes -= lengthOfAll(taken)
	k.shrunk(name, e)
	return taken
}

// ranged reads the range of LRANGE, LTRIM or ZRANGE.
func (k *Keys) ranged(args [][]byte, of kind) (e *entry, from, to int, errText string) {
	first, ok := ParseInt(args[2])
	last, ok2 := ParseInt(args[3])
	if !ok || !ok2 {
		return nil, 0, 0, NotInteger
	}
	e, ok = k.find(args[1], of)
	switch {
	case !ok:
		return nil, 0, 0, WrongType
	case e == nil:
		return nil, 0, 0, ""
	}
	from, to = span(first, last, e.length())
	return e, from, to, ""
}

func lrange(k *Keys, args [][]byte) Reply {
	e, from, to, errText := k.ranged(args, kindList)
	switch {
	case errText != "":
		return fault(errText)
	case e == nil:
		return Reply{Kind: Array}
	}
	return list(Array, e.list[from:to])
}

func ltrim(k *Keys, args [][]byte) Reply {
	e, from, to, errText := k.ranged(args, kindList)
	switch {
	case errText != "":
		return fault(errText)
	case e != nil && to-from < len(e.list):
		e.listBytes -= lengthOfAll(e.list[:from]) + lengthOfAll(e.list[to:])
		e.list = e.list[from:to:to]
		k.shrunk(args[1], e)
	}
	return status("OK")
}

// at finds the place that an index means, -1 if there is none.
func (e *entry) at(index []byte) (i int, ok bool) {
	n, ok := ParseInt(index)
	if n < 0 {
		n += int64(len(e.list))
	}
	if n < 0 || n >= int64(len(e.list)) {
		n = -1
	}
	return int(n), ok
}

func lindex(_ *Keys, e *entry, args [][]byte) Reply {
	i, ok := e.at(args[2])
	switch {
	case !ok:
		return fault(NotInteger)
	case i < 0:
		return Reply{}
	}
	return bulk(e.list[i])
}

func lset(k *Keys, e *entry, args [][]byte) Reply {
	i, ok := e.at(args[2])
	switch {
	case !ok:
		return fault(NotInteger)
	case i < 0:
		return fault("ERR index out of range")
	}
	more := len(args[3]) - len(e.list[i])
	if errText := k.exceeds(growth{args[1], more}); errText != "" {
		return overLimit(errText)
	}
	e.list[i] = args[3]
	e.listBytes += more
	k.touch(args[1])
	return status("OK")
}

// lrem is LREM key count element: a count less than 0 begins at the end, 0 means all.
func lrem(k *Keys, args [][]byte) Reply {
	count, ok := ParseInt(args[2])
	if !ok || count == math.MinInt64 {
		return fault(NotInteger)
	}
	e, ok := k.find(args[1], kindList)
	switch {
	case !ok:
		return fault(WrongType)
	case e == nil:
		return integer(0)
	}
	if count < 0 {
		slices.Reverse(e.list)
	}
	most, n := max(count, -count), int64(0)
	e.list = slices.DeleteFunc(e.list, func(b []byte) bool {
		if most > 0 && n >= most || !bytes.Equal(b, args[3]) {
			return false
		}
		n++
		return true
	})
	if count < 0 {
		slices.Reverse(e.list)
	}
	if n > 0 {
		e.listBytes -= int(n) * len(args[3])
		k.shrunk(args[1], e)
	}
	return integer(n)
}

// linsert is LINSERT key BEFORE | AFTER pivot element.
func linsert(k *Keys, args [][]byte) Reply {
	where := strings.ToLower(string(args[2]))
	if where != "before" && where != "after" {
		return fault(SyntaxError)
	}
	e, ok := k.find(args[1], kindList)
	switch {
	case !ok:
		return fault(WrongType)
	case e == nil:
		return integer(0)
	}
	i := slices.IndexFunc(e.list, func(b []byte) bool { return bytes.Equal(b, args[3]) })
	if i < 0 {
		return integer(-1)
	}
	if where == "after" {
		i++
	}
	if errText := k.exceeds(k.adding(args[1], kindList, 1, len(args[4]))); errText != "" {
		return overLimit(errText)
	}
	e.list = slices.Insert(e.list, i, args[4])
	e.listBytes += len(args[4])
	k.touch(args[1])
	return integer(len(e.list))
}

// lposOptions are those of LPOS. rank is the first match that counts, from the end if it
// is less than 0.
type lposOptions struct {
	rank, count, most int64
	counted           bool
}

func (o *lposOptions) parse(options [][]byte) (errText string) {
	o.rank, o.count = 1, 1
	for i := 0; i < len(options); i += 2 {
		name := strings.ToLower(string(options[i]))
		if i+1 == len(options) || name != "rank" && name != "count" && name != "maxlen" {
			return SyntaxError
		}
		n, ok := ParseInt(options[i+1])
		switch {
		case name == "rank" && (!ok || n == math.MinInt64):
			return NotInteger
		case name == "rank" && n == 0:
			return "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list"
		case name == "rank":
			o.rank = n
		case !ok || n < 0:
			return "ERR " + strings.ToUpper(name) + " can't be negative"
		case name == "count":
			o.count, o.counted = n, true
		default:
			o.most = n
		}
	}
	return ""
}

// lpos is LPOS key element [RANK rank] [COUNT count] [MAXLEN length].
func lpos(k *Keys, args [][]byte) Reply {
	var o lposOptions
	if errText := o.parse(args[3:]); errText != "" {
		return fault(errText)
	}
	e, ok := k.find(args[1], kindList)
	if !ok {
		return fault(WrongType)
	}
	r := Reply{Kind: Array}
	if e != nil {
		r.Items = o.find(e.list, args[2])
	}
	switch {
	case o.counted:
		return r
	case len(r.Items) == 0:
		return Reply{}
	}
	return r.Items[0]
}

func (o *lposOptions) find(list [][]byte, element []byte) (places []Reply) {
	skip := max(o.rank, -o.rank) - 1
	for n := range list {
		i := n
		if o.rank < 0 {
			i = len(list) - 1 - n
		}
		switch {
		case o.most > 0 && int64(n) >= o.most:
			return places
		case !bytes.Equal(list[i], element):
			continue
		case skip > 0:
			skip--
			continue
		}
		if places = append(places, integer(i)); int64(len(places)) == o.count {
			return places
		}
	}
	return places
}

// lmove is LMOVE source destination LEFT | RIGHT LEFT | RIGHT.
func lmove(k *Keys, args [][]byte) Reply {
	from, to := strings.ToLower(string(args[3])), strings.ToLower(string(args[4]))
	if from != "left" && from != "right" || to != "left" && to != "right" {
		return fault(SyntaxError)
	}
	return k.move(args, from == "left", to == "left")
}

func rpoplpush(k *Keys, args [][]byte) Reply { return k.move(args, false, true) }

func (k *Keys) move(args [][]byte, fromLeft, toLeft bool) Reply {
	e, ok := k.find(args[1], kindList)
	if e == nil {
		return Reply{}
	}
	if _, ok2 := k.find(args[2], kindList); !ok || !ok2 {
		return fault(WrongType)
	}
	element, rotates := e.list[len(e.list)-1], bytes.Equal(args[1], args[2])
	if fromLeft {
		element = e.list[0]
	}
	if !rotates {
		if errText := k.exceeds(k.adding(args[2], kindList, 1, len(element)), e.taking(args[1], element)); errText != "" {
			return overLimit(errText)
		}
	}
	if k.take(args[1], e, fromLeft, 1); rotates {
		k.byName[string(args[1])] = e // rotating the only element keeps the key and its TTL
	}
	k.push(args[2], toLeft, element)
	return bulk(element)
}
