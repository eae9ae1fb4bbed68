package linear

import "slices"

// WithWinners returns the histories in which one of the DELs that shared the copies of a value
// answered 1 instead of 0. split reports whether the masters show that for a value. A DEL qualifies
// only if it raced another delete of that value.
func WithWinners(history []Command, split func(value int64) bool) (corrected [][]Command) {
	for _, created := range history {
		if created.Verb != SetNX || !split(created.Value) {
			continue
		}
		for i, c := range history {
			if c.Verb != Del || !c.Known || c.Reply != 0 || c.Arrived < created.Sent {
				continue
			}
			others := slices.Concat(history[:i], history[i+1:])
			if slices.ContainsFunc(others, func(o Command) bool { return o.deletes(created.Value) && o.overlaps(&c) }) {
				c.Reply = 1
				corrected = append(corrected, append(others, c))
			}
		}
	}
	return corrected
}
