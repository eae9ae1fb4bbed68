package register

import (
	"time"

	"redlock-proxy/redlock"
)

// awaited is how long a delayed restart must wait for a value, which is fresh if this turn made
// it. A horizon without an end only keeps the record: older values raised the max-expiry
// watermark when they were accepted.
func (r *Register) awaited(st *state, fresh bool, age time.Duration) int64 {
	switch {
	case !redlock.IsForever(st.horizon):
		return left(st.horizon, age)
	case fresh:
		return left(st.life, age)
	}
	return r.counted(r.valueLife(st.value, age))
}
