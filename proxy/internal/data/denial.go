package data

import (
	"fmt"
	"slices"
	"strings"

	"redlock-proxy/internal/dial"
)

// A denial is the backend's lasting refusal of a command or a database, so the proxy does without the answer.
// Servers and relays use the code ERR both for that and for passing failures. Only the wording tells them apart,
// and an unrecognized error counts as follows:
//
//   - For SCAN, PTTL and SELECT it is a failure ([isDenial]), because a missed lock gets a second holder.
//   - For INFO and CLIENT it is a denial ([mayBeDenial]). Managed services often forbid them, each in its own
//     words, and a failure would stop every move and every change of the patterns.

var (
	// denialCodes include the words that look like a code, as in "ERR DB index is out of range".
	denialCodes = []string{"ERR", "DB", "SELECT", "SCAN", "PTTL", "INFO", "CLIENT"}

	denialPhrases = []string{
		"unknown command", "unknown subcommand", "unsupported", "not support", "command is not available",
		"disabled", "disallowed", "not allowed", "permission",
		"db index", "database index", "database is supported",
	}
	passingPhrases = []string{
		"max number", "limit exceeded", "temporar", "try again",
		"upstream", "connection refused", "connection reset", "timed out", "timeout",
	}
)

// isDenial reports whether an error reply is known to be a denial.
func isDenial(text string) bool {
	return dial.ErrorCode(text) == "NOPERM" || mayBeDenial(text) && mentions(text, denialPhrases)
}

// mayBeDenial is false for an error reply that is known to pass, such as LOADING or a relay's timeout.
func mayBeDenial(text string) bool {
	code := dial.ErrorCode(text)
	return code == "NOPERM" || slices.Contains(denialCodes, code) && !mentions(text, passingPhrases)
}

func mentions(text string, phrases []string) bool {
	sentence := strings.ToLower(dial.Sentence(text))
	return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(sentence, phrase) })
}

// DeniedError is the backend's lasting refusal of a command of the proxy's own.
type DeniedError struct{ Command, Reply string }

func (e *DeniedError) Error() string { return e.Command + ": " + e.Reply }

// require turns an error reply into an error, which is a [DeniedError] if the reply may be a denial.
func require(c *dial.Conn, args ...string) (dial.Reply, error) {
	reply, err := query(c, dial.Timeout, args...)
	if err != nil || !reply.IsError() {
		return reply, err
	}
	command := strings.Join(args[:2], " ")
	if mayBeDenial(reply.Text) {
		return reply, &DeniedError{Command: command, Reply: reply.Text}
	}
	return reply, replyError(command, reply)
}

// replyError returns a [DeniedError] only for a known denial.
func replyError(command string, reply dial.Reply) error {
	if isDenial(reply.Text) {
		return &DeniedError{Command: command, Reply: reply.Text}
	}
	return fmt.Errorf("%s: %s", command, reply.Text)
}
