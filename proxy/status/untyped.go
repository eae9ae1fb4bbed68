package status

import (
	"strings"

	"redlock-proxy/internal/fault"
	"redlock-proxy/resp/commands"
)

// These methods serve callers that have only an error's text. The proxy does not use them.

// Failed is [Journal.Fault] with a cause that is guessed from the text.
func (j *Journal) Failed(c Client, args [][]byte, text string, listed bool) (unavailable bool) {
	return j.Fault(c, args, &fault.Error{Cause: causeOf(text), Text: text}, listed)
}

// Invalid is [Journal.Refused] for a client's own mistake.
func (j *Journal) Invalid(c Client, kind commands.Kind, args [][]byte, text string) {
	j.Refused(c, kind, args, &fault.Error{Text: text})
}

// errorCauses classifies error replies by their beginning. The first match counts.
var errorCauses = []struct {
	prefix string
	cause  fault.Cause
}{
	{"MOVED ", fault.None},
	{"NOQUORUM ", fault.NoQuorum},
	{"LOADING ", fault.Backend},
	{"OOM ", fault.Limit},
	{"redlock-proxy: the data backend", fault.Backend},
	{"redlock-proxy: by --lock-keys", fault.MixedKeys},
	{"redlock-proxy: locks are", fault.Migration},
	{"redlock-proxy: the locks of this quorum", fault.Migration},
	{"redlock-proxy: the reply exceeds", fault.Limit},
	{"redlock-proxy: this transaction exceeds", fault.Limit},
	{"redlock-proxy: a connection may", fault.Limit},
	{"redlock-proxy: all clients together", fault.Limit},
	{"redlock-proxy: CLIENT MAINT_NOTIFICATIONS", fault.Client},                  // a probe in handshakes
	{"redlock-proxy keeps locks only, CLIENT MAINT_NOTIFICATIONS", fault.Client}, // its text until release 0.8.0
	{"redlock-proxy", fault.Unsupported},
	{"the key '", fault.Unsupported}, // of another group, in record format 3
}

func causeOf(text string) fault.Cause {
	text = strings.TrimPrefix(strings.TrimPrefix(text, fault.Discarded), "ERR ")
	for _, c := range errorCauses {
		if strings.HasPrefix(text, c.prefix) && !strings.Contains(text, " usable Sentinels") {
			return c.cause
		}
	}
	return fault.Client
}
