package keyspace

import (
	"math"
	"slices"
	"strings"
)

// maxCombined bounds the bytes that one ZINTERSTORE or ZUNIONSTORE reads. Only
// a command that names a large key several times can exceed it.
const maxCombined = 2 * maxSize

// combination is a parsed ZINTERSTORE or ZUNIONSTORE.
type combination struct {
	sources   []source
	aggregate func(a, b float64) float64
}

type source struct {
	members []member
	scored  bool // members of a plain set score 1
	weight  float64
}

var aggregates = map[string]func(a, b float64) float64{
	"sum": func(a, b float64) float64 { return a + b },
	"min": func(a, b float64) float64 { return replaceIf(b < a, a, b) },
	"max": func(a, b float64) float64 { return replaceIf(b > a, a, b) },
}

func replaceIf(replace bool, a, b float64) float64 {
	if replace {
		return b
	}
	return a
}

// zeroIfNaN also turns -0 into 0.
func zeroIfNaN(f float64) float64 { return replaceIf(math.IsNaN(f) || f == 0, f, 0) }

// zcombine is ZINTERSTORE and ZUNIONSTORE destination numkeys key [key …]
// [WEIGHTS weight …] [AGGREGATE SUM | MIN | MAX].
func zcombine(intersect bool) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		n, ok := ParseInt(args[2])
		switch {
		case !ok:
			return fault(NotInteger)
		case n < 1:
			return fault("ERR at least 1 input key is needed for '" + strings.ToLower(string(args[0])) + "' command")
		case n > int64(len(args)-3):
			return fault(SyntaxError)
		}
		c := combination{aggregate: aggregates["sum"]}
		if r := c.findSources(k, args[3:3+n]); r.Kind == Error {
			return r
		}
		if errText := c.parseOptions(args[3+n:]); errText != "" {
			return fault(errText)
		}
		return k.storeSorted(args[1], c.result(intersect))
	}
}

func (c *combination) findSources(k *Keys, names [][]byte) (failure Reply) {
	size := 0
	for _, name := range names {
		s := source{weight: 1}
		if e, _ := k.find(name, anyKind); e != nil {
			if e.kind != kindSorted && e.kind != kindSet {
				return fault(WrongType)
			}
			s.members, s.scored = e.members.list, e.kind == kindSorted
			size += e.length()*perElement + e.members.bytes
		}
		if size > maxCombined {
			return overLimit("ERR redlock-proxy: the input keys add up to more than 2 MiB; name each key once")
		}
		c.sources = append(c.sources, s)
	}
	return Reply{}
}

func (c *combination) parseOptions(options [][]byte) (errText string) {
	for len(options) > 0 {
		switch name := strings.ToLower(string(options[0])); {
		case name == "weights" && len(options) > len(c.sources):
			for i := range c.sources {
				var ok bool
				if c.sources[i].weight, ok = parseFloat(options[1+i]); !ok {
					return "ERR weight value is not a float"
				}
			}
			options = options[1+len(c.sources):]
		case name == "aggregate" && len(options) > 1:
			if c.aggregate = aggregates[strings.ToLower(string(options[1]))]; c.aggregate == nil {
				return SyntaxError
			}
			options = options[2:]
		default:
			return SyntaxError
		}
	}
	return ""
}

// result aggregates from the smallest source to the largest, as Redis does: the
// order shows in rounding and in sums of infinities.
func (c *combination) result(intersect bool) (all []member) {
	slices.SortStableFunc(c.sources, func(a, b source) int { return len(a.members) - len(b.members) })
	type tally struct {
		member
		sources int
	}
	tallies := map[string]tally{}
	for _, s := range c.sources {
		for _, m := range s.members {
			t, seen := tallies[string(m.name)]
			if m.score = s.weight * replaceIf(s.scored, 1, m.score); !seen || !intersect {
				m.score = zeroIfNaN(m.score)
			}
			if seen {
				m.score = zeroIfNaN(c.aggregate(t.score, m.score))
			}
			tallies[string(m.name)] = tally{m, t.sources + 1}
		}
	}
	for _, t := range tallies {
		if !intersect || t.sources == len(c.sources) {
			all = append(all, t.member)
		}
	}
	slices.SortFunc(all, compareMembers)
	return all
}

// storeSorted replaces a key of any type, and its TTL, with a sorted set.
func (k *Keys) storeSorted(name []byte, all []member) Reply {
	var e *entry
	if len(all) > 0 {
		e = &entry{kind: kindSorted, members: newMembers(all)}
	}
	if errText := k.exceeds(k.replacing(name, e)); errText != "" {
		return overLimit(errText)
	}
	if old, _ := k.find(name, anyKind); old != nil {
		k.remove(name)
	}
	if e != nil {
		k.create(name, nil, kindSorted).members = e.members
		k.pushed = append(k.pushed, name)
	}
	return integer(len(all))
}
