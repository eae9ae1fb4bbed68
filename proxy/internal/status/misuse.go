package status

import (
	"fmt"
	"time"
)

// Who points a queue, a cache or a session store at a proxy for locks finds it half
// working: what looks like a lock is kept, all else is refused. So it is said in the
// log, once an hour for each address, and by REDLOCK STATUS.
const (
	misusePause     = time.Hour
	adviceForMisuse = "The masters are only for locks: use --data and --lock-keys to forward non-lock keys to another Redis"
)

// misuse is what was said last of clients that take this for another Redis.
type misuse struct {
	at   time.Time
	text string
}

// Misused notes a client that takes this for another Redis.
func (j *Journal) Misused(c Client, text string, more ...any) {
	if j.tell(c, text, misusePause, text, append(more, "what_to_do", adviceForMisuse)...) {
		j.misuse.Store(&misuse{time.Now(), fmt.Sprintf("%s: %s. %s.", who(c), text, adviceForMisuse)})
	}
}

// misuseLine is a line of REDLOCK STATUS, or nothing if all clients do well.
func (j *Journal) misuseLine() string {
	m := j.misuse.Load()
	if m == nil || time.Since(m.at) > misusePause {
		return ""
	}
	return m.text
}
