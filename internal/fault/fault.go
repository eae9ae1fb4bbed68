// Package fault gives error replies a cause. The code that creates an error sets it, and the
// metrics, REDLOCK FAILURES, the headline, the status page and --noquorum-code read it. None of
// them looks at the text, which a script can choose freely.
package fault

import "strings"

// Cause says why a command failed, as far as an operator can act on it.
type Cause uint8

// The causes. Those before Counted have a label in errors_total.
const (
	Client      Cause = iota // the client's own mistake
	NoQuorum                 // the masters did not decide; the outcome may be unknown
	Backend                  // the data backend is not usable
	MixedKeys                // lock keys were used together with other keys
	Migration                // locks are migrating, or are not where this proxy serves them
	Limit                    // a fixed or configured limit was exceeded
	Unsupported              // Redis serves the command, and the proxy does not
	Counted

	Script // a script's own error: it counts as Client, and only the client may see its text
	None   // no failure of the proxy: a redirection, the answer to a client's probe, or the data backend's reply
)

// Error is an error reply. It is never modified.
type Error struct {
	Cause Cause
	Text  string // begins with the code, such as "ERR"
}

func (e *Error) Error() string { return e.Text }

// Queued is an error inside the reply to EXEC, with the command that caused it.
type Queued struct {
	Args [][]byte
	Err  Error
}

// New returns an error reply, or nil if text is empty.
func New(cause Cause, text string) *Error {
	if text == "" {
		return nil
	}
	return &Error{cause, text}
}

// Internal is the reply to a command that has panicked. Redis would have served it.
var Internal = New(Unsupported, "ERR internal error: the command has failed; please report this bug")

// Invalid is New for a client's own mistake.
func Invalid(text string) *Error { return New(Client, text) }

// Undecided is the reply for an operation that the masters did not decide.
func Undecided(err error) *Error { return New(NoQuorum, CodeNoQuorum+" "+err.Error()) }

// Aborted is the reply to an EXEC that did not run because of inner. It keeps the cause.
func Aborted(inner *Error) *Error {
	return New(inner.Cause, Discarded+strings.TrimPrefix(inner.Text, "ERR "))
}

// Recorder is a client connection that counts an error which replaced a reply of the data backend.
type Recorder interface{ Record(err *Error) }
