package replica

import (
	"slices"

	"redlock-proxy/redlock"
)

// Origin says whether another program has written a key, and what follows from that.
type Origin uint8

const (
	// Proxy means that a proxy may have written some copy, or that there is none.
	Proxy Origin = iota
	// Shared is an expiring foreign string on a quorum. It is repaired like any lock.
	Shared
	// Stranded is an expiring foreign string on a minority. Nothing repairs it, and a resync would spread it.
	Stranded
	// Data is a string without a TTL, or a type that no proxy stores. Nothing repairs it.
	Data
)

// IsAnonymous reports whether the copy is an expiring string without a grant ID. Only proxies
// write the TTL [redlock.Forever].
func (c *Copy) IsAnonymous() bool {
	return c.Kind == redlock.Text && c.Tag.ID == 0 && !redlock.IsForever(c.Remaining())
}

func (c *Copy) isData() bool {
	foreignType := c.Kind == redlock.WrongType && c.Record == nil
	stringWithoutTTL := c.Kind == redlock.Text && c.TTL == redlock.NoTTL
	return foreignType || stringWithoutTTL
}

// OriginOf classifies a key by the copies of all masters. foreign is [redlock.Config.Foreign].
func OriginOf(name string, copies []Copy, foreign func(key []byte) bool) Origin {
	var values []string // of the anonymous copies
	absent, data := 0, 0
	for i := range copies {
		switch c := &copies[i]; {
		case c.Record != nil || c.Tag.ID != 0:
			return Proxy
		case c.IsAnonymous():
			values = append(values, c.Value)
		case c.Kind == redlock.Absent:
			absent++
		case c.isData():
			data++
		}
	}
	switch {
	case len(values) == 0 && data > 0: // other copies come from a resync
		return Data
	case len(values) == 0 || len(values)+absent+data < len(copies) || !foreign([]byte(name)):
		return Proxy
	}
	if most := mostEqual(values); most > len(copies)/2 && (most == len(values) || absent > 0) {
		return Shared
	}
	return Stranded
}

// mostEqual returns how often the most frequent value occurs. It sorts the values.
func mostEqual(values []string) (most int) {
	slices.Sort(values)
	for i, value := range values {
		most = max(most, i+1-slices.Index(values, value))
	}
	return most
}
