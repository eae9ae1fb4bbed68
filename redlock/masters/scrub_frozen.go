package masters

import (
	"redlock-proxy/internal/keystore"
	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
)

// freezeExcess is by how many milliseconds a freeze may outlast what its key needs.
const freezeExcess = 60_000

// frozenState sums up what all masters hold at one name.
type frozenState struct {
	records, values, locks, owned int
	shortest, longest             int64 // TTLs
}

func frozenStateOf(held [][]copied, k int) frozenState {
	f := frozenState{
		records:  countColumn(held, k, func(c *copied) bool { return c.record != nil }),
		values:   countColumn(held, k, (*copied).isAccepted),
		locks:    countColumn(held, k, func(c *copied) bool { return c.lock() != nil }),
		owned:    countColumn(held, k, func(c *copied) bool { return c.owned }),
		shortest: redlock.MaxTTL,
	}
	for _, of := range held {
		f.shortest, f.longest = min(f.shortest, of[k].ttl), max(f.longest, of[k].ttl)
	}
	return f
}

// untidy reports for each name whether the register must clean up there. It leaves short
// freezes alone, because cleaning up renews them.
func (s *scrubber) untidy(m reader, names []string, held [][]copied, apart int64, deep bool) ([]bool, error) {
	short := max(20_000, 20*s.reconciler.roundsEnd().Milliseconds())
	untidy := make([]bool, len(names))
	if s.register.Stage() < stage.Converting {
		return untidy, nil
	}
	var lasting byGroup
	for k, name := range names {
		switch f := frozenStateOf(held, k); {
		case f.records == 0:
		case f.locks > 0:
			untidy[k] = true
		case f.longest <= short:
		case f.owned > 0 && (f.owned < len(held) || f.longest-f.shortest > apart):
			untidy[k] = true
		case f.values == 0 || redlock.IsForever(f.longest): // as is a group with transaction state
			lasting.add(name, k)
		}
	}
	bytes := scrubBytes
	if deep {
		bytes = wholeValue
	}
	return untidy, s.visitGroups(m, &lasting, bytes, func(k int, group *keystore.Contents) {
		if f := frozenStateOf(held, k); f.values > 0 {
			untidy[k] = group.Untidy([]byte(names[k]))
		} else {
			untidy[k] = group.Untidy([]byte(names[k])) || f.longest > group.FrozenFor([]byte(names[k]))+max(freezeExcess, short)
		}
	})
}
