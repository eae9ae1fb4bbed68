package commands

import (
	"bytes"
	"fmt"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/resp"
)

// Cause returns the cause of the error that parsing c, or [Command.Reply], returned last.
func (c *Command) Cause() fault.Cause { return c.plan.cause }

// QueuedErrors returns the errors inside the last [Command.Reply] to a transaction.
func (c *Command) QueuedErrors() []fault.Queued { return c.plan.queuedErrors }

// queuedError describes the error of the queued command that has just run.
func (m *machine) queuedError(args [][]byte, text []byte) fault.Queued {
	return fault.Queued{Args: args, Err: fault.Error{Cause: m.Cause, Text: string(text)}}
}

// fail records the cause of an error and returns its text.
func (p *plan) fail(err *fault.Error) (errText string) {
	p.cause = err.Cause
	return err.Text
}

// appendUndecided appends a NOQUORUM reply.
func (m *machine) appendUndecided(dst []byte, text string) []byte {
	m.Cause = fault.NoQuorum
	return resp.AppendError(dst, text)
}

// refuseFor is [lua.Machine.Refuse] with another cause.
func (m *machine) refuseFor(cause fault.Cause, format string, args ...any) error {
	m.Refusal, m.Cause = fmt.Sprintf(format, args...), cause
	return lua.ErrRefused
}

// commandError is the error of a command that a script called.
type commandError struct {
	cause fault.Cause
	text  []byte
}

// causeOf returns the cause of a script's result, in case it is an error. That is the
// script's own, unless it passes on the last error of a command unchanged.
func (m *machine) causeOf(v *lua.Value) fault.Cause {
	if m.failed.text != nil && v.Kind == lua.KindTable && bytes.Equal(v.Table.Field("err").Str, m.failed.text) {
		return m.failed.cause
	}
	return fault.Script
}

// callError says why a script cannot run with this many keys and arguments, or returns nil.
func (s *script) callError(inputs int) *fault.Error {
	if s.refused == nil && inputs > maxInputs {
		return fault.New(fault.Limit, refusedText(fmt.Sprintf("is called with more than %d keys and arguments", maxInputs)))
	}
	return s.refused
}
