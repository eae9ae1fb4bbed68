package linear

import "slices"

// WithFirstRuns returns the histories in which one GETSET had already created the key before the run
// that it reported. That first value was then overwritten or rolled back. rolledBack reports whether
// the masters show such a rollback for a value.
func WithFirstRuns(history []Command, rolledBack func(value int64) bool) (corrected [][]Command) {
	for _, c := range history {
		if c.Verb != GetSet || !c.Known || !rolledBack(c.Value) {
			continue
		}
		first := Command{Verb: SetNX, Value: c.Value, Sent: c.Sent, Arrived: c.Arrived, Known: true, Reply: 1}
		rollback := Command{Verb: CompareDelete, Expected: c.Value, Sent: c.Sent, Arrived: c.Arrived, Known: true, Reply: 1}
		corrected = append(corrected, slices.Concat(history, []Command{first}), slices.Concat(history, []Command{first, rollback}))
	}
	return corrected
}
