package keyspace

import (
	"bytes"
	"math"
	"slices"
	"sort"
	"strings"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/resp"
)

// zaddOptions are those of ZADD, and what follows them.
type zaddOptions struct {
	nx, xx, gt, lt, ch, incr bool
	pairs                    [][]byte // score and member
	scores                   []float64
}

func (o *zaddOptions) parse(args [][]byte) (errText string) {
	for len(args) > 0 && o.parseFlag(args[0]) {
		args = args[1:]
	}
	switch {
	case len(args) == 0 || len(args)%2 != 0:
		return SyntaxError
	case o.nx && o.xx:
		return "ERR XX and NX options at the same time are not compatible"
	case o.gt && o.nx, o.lt && o.nx, o.gt && o.lt:
		return "ERR GT, LT, and/or NX options at the same time are not compatible"
	case o.incr && len(args) > 2:
		return "ERR INCR option supports a single increment-element pair"
	}
	for i := 0; i < len(args); i += 2 {
		score, ok := parseFloat(args[i])
		if !ok {
			return notFloat
		}
		o.scores = append(o.scores, score)
	}
	o.pairs = args
	return ""
}

func (o *zaddOptions) parseFlag(arg []byte) (ok bool) {
	var buf [len("incr")]byte
	switch string(resp.Fold(buf[:], arg)) {
	case "nx":
		o.nx = true
	case "xx":
		o.xx = true
	case "gt":
		o.gt = true
	case "lt":
		o.lt = true
	case "ch":
		o.ch = true
	case "incr":
		o.incr = true
	default:
		return false
	}
	return true
}

// score is what a member gets that has one, and whether it does.
func (o *zaddOptions) score(old, given float64) (score float64, sets bool) {
	if score = given; o.incr {
		score += old
	}
	return score, !(o.nx || o.gt && score <= old || o.lt && score >= old)
}

// growth is what the new members add to a key.
func (o *zaddOptions) growth(k *Keys, key []byte) growth {
	e, _ := k.find(key, kindSorted)
	var added members
	for i := 1; i < len(o.pairs) && !o.xx; i += 2 {
		if e.member(o.pairs[i]) == nil {
			added.put(o.pairs[i], nil)
		}
	}
	return k.adding(key, kindSorted, len(added.list), added.bytes)
}

// zadd makes ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member …] or, with incr, ZINCRBY.
func zadd(incr bool) handler {
	return func(k *Keys, args [][]byte) Reply {
		o := zaddOptions{incr: incr}
		if errText := o.parse(args[2:]); errText != "" {
			return fault(errText)
		}
		return k.zadd(args[1], &o)
	}
}

func (k *Keys) zadd(key []byte, o *zaddOptions) Reply {
	e, ok := k.find(key, kindSorted)
	if !ok {
		return fault(WrongType)
	}
	if errText := k.exceeds(o.growth(k, key)); errText != "" {
		return overLimit(errText)
	}
	added, changed, last := 0, 0, Reply{}
	for i, given := range o.scores {
		name, at := o.pairs[2*i+1], -1
		if e != nil {
			at = e.members.find(name)
		}
		if at < 0 {
			if !o.xx {
				e = k.create(key, e, kindSorted)
				e.members.insert(given, name)
				added++
				last = double(given)
			}
			continue
		}
		old := e.members.list[at].score
		score, sets := o.score(old, given)
		if math.IsNaN(score) && !o.nx {
			return fault("ERR resulting score is not a number (NaN)")
		}
		if !sets {
			continue
		}
		if last = double(score); score != old {
			e.members.rescore(at, score)
			k.touch(key)
			changed++
		}
	}
	if added > 0 {
		k.pushed = append(k.pushed, key)
	}
	switch {
	case o.incr:
		return last
	case o.ch:
		return integer(added + changed)
	}
	return integer(added)
}

var zscore = onMember(kindSorted, Reply{}, func(m *member) Reply { return double(m.score) })

// zrank makes ZRANK or, with reverse, ZREVRANK key member [WITHSCORE].
func zrank(reverse bool) handler {
	return func(k *Keys, args [][]byte) Reply {
		withScore := len(args) == 4
		switch {
		case len(args) > 4:
			return fault(catalog.WrongArity(strings.ToLower(string(args[0]))))
		case withScore && strings.ToLower(string(args[3])) != "withscore":
			return fault(SyntaxError)
		}
		e, ok := k.find(args[1], kindSorted)
		if !ok {
			return fault(WrongType)
		}
		m := e.member(args[2])
		switch {
		case m == nil && withScore:
			return Reply{Kind: NullArray}
		case m == nil:
			return Reply{}
		}
		rank := e.members.place(m.score, m.name)
		if reverse {
			rank = e.length() - 1 - rank
		}
		if withScore {
			return Reply{Kind: Array, Items: []Reply{integer(rank), double(m.score)}}
		}
		return integer(rank)
	}
}

// zpop is ZPOPMIN and ZPOPMAX key [count].
func zpop(highest bool) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		count, errText := popCount(args, SyntaxError)
		if errText != "" {
			return fault(errText)
		}
		r := Reply{Kind: Array}
		if len(args) == 3 {
			r.Kind = Pairs
		}
		e, ok := k.find(args[1], kindSorted)
		switch {
		case !ok:
			return fault(WrongType)
		case e == nil || count == 0:
			return Reply{Kind: Array}
		}
		for ; count > 0 && e.length() > 0; count-- {
			i := 0
			if highest {
				i = e.length() - 1
			}
			m := e.members.list[i]
			r.Items = append(r.Items, bulk(m.name), double(m.score))
			e.members.remove(i)
		}
		k.shrunk(args[1], e)
		return r
	}
}

// slice is which members of a sorted set are meant, and in which order.
type slice struct {
	byScore, reverse, scores bool
	allOptions               bool // the command is ZRANGE
	limited                  bool
	offset, limit            int64
}

const notBound = "ERR min or max is not a float"

// bound is an end of a range of scores.
type bound struct {
	at        float64
	exclusive bool
}

func parseBound(b []byte) (x bound, ok bool) {
	if len(b) > 0 && b[0] == '(' {
		x.exclusive, b = true, b[1:]
	}
	if b = bytes.TrimLeft(b, " \t\n\v\f\r"); len(b) == 0 {
		return x, true // Redis takes nothing for 0 here, and skips spaces
	}
	x.at, ok = parseFloat(b)
	return x, ok
}

// between finds the members within two bounds, which are next to each other.
func (m *members) between(low, high bound) []member {
	from, to := m.countBelow(low.at, low.exclusive), m.countBelow(high.at, !high.exclusive)
	return m.list[from:max(from, to)]
}

func (m *members) countBelow(score float64, orEqual bool) int {
	return sort.Search(len(m.list), func(i int) bool { return m.list[i].score > score || m.list[i].score == score && !orEqual })
}

// options reads what follows the range: of ZRANGE all, of older commands some.
func (s *slice) options(args [][]byte) (failure Reply) {
	for i := 0; i < len(args); i++ {
		switch name := strings.ToLower(string(args[i])); {
		case name == "withscores":
			s.scores = true
		case name == "limit" && i+2 < len(args):
			var ok, ok2 bool
			s.offset, ok = ParseInt(args[i+1])
			s.limit, ok2 = ParseInt(args[i+2])
			if !ok || !ok2 {
				return fault(NotInteger)
			}
			s.limited = true
			i += 2
		case s.allOptions && name == "rev" && !s.reverse:
			s.reverse = true
		case s.allOptions && name == "byscore" && !s.byScore:
			s.byScore = true
		case s.allOptions && name == "bylex":
			return unsupported("ERR redlock-proxy: ZRANGE BYLEX is not supported")
		default:
			return fault(SyntaxError)
		}
	}
	if s.limited && s.limit != -1 && !s.byScore {
		return fault("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	}
	return Reply{}
}

// of returns the members that are meant, in a slice of its own.
func (s slice) of(k *Keys, args [][]byte) (all []member, errText string) {
	if s.byScore {
		return s.scored(k, args)
	}
	e, from, to, errText := k.ranged(args, kindSorted)
	if e == nil {
		return nil, errText
	}
	if s.reverse {
		from, to = e.length()-to, e.length()-from
	}
	if all = slices.Clone(e.members.list[from:to]); s.reverse {
		slices.Reverse(all)
	}
	return all, ""
}

func (s slice) scored(k *Keys, args [][]byte) (all []member, errText string) {
	low, high := args[2], args[3]
	if s.reverse {
		low, high = high, low
	}
	from, ok := parseBound(low)
	to, ok2 := parseBound(high)
	if !ok || !ok2 {
		return nil, notBound
	}
	e, ok := k.find(args[1], kindSorted)
	switch {
	case !ok:
		return nil, WrongType
	case e == nil || s.limited && s.offset < 0:
		return nil, ""
	}
	all = slices.Clone(e.members.between(from, to))
	if s.reverse {
		slices.Reverse(all)
	}
	if s.limited {
		all = all[min(s.offset, int64(len(all))):]
		if s.limit >= 0 {
			all = all[:min(s.limit, int64(len(all)))]
		}
	}
	return all, ""
}

// zrange is ZRANGE key start stop [BYSCORE] [REV] [LIMIT offset count] [WITHSCORES], and the
// older commands whose names stand for some of these options.
func (s slice) zrange(k *Keys, args [][]byte) Reply {
	if r := s.options(args[4:]); r.Kind == Error {
		return r
	}
	all, errText := s.of(k, args)
	if errText != "" {
		return fault(errText)
	}
	r := Reply{Kind: Array}
	if s.scores {
		r.Kind = Pairs
	}
	for _, m := range all {
		if r.Items = append(r.Items, bulk(m.name)); s.scores {
			r.Items = append(r.Items, double(m.score))
		}
	}
	return r
}

func zcount(k *Keys, args [][]byte) Reply {
	all, errText := slice{byScore: true}.of(k, args)
	if errText != "" {
		return fault(errText)
	}
	return integer(len(all))
}

// zremRange is ZREMRANGEBYSCORE and ZREMRANGEBYRANK.
func (s slice) zremRange(k *Keys, args [][]byte) Reply {
	all, errText := s.of(k, args)
	switch {
	case errText != "":
		return fault(errText)
	case len(all) == 0:
		return integer(0)
	}
	e, _ := k.find(args[1], kindSorted)
	for _, m := range all {
		e.members.take([][]byte{m.name})
	}
	k.shrunk(args[1], e)
	return integer(len(all))
}
