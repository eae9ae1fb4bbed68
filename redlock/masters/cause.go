package masters

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/membership"
)

// refusal is an error that says why a server can not be a master of ours.
type refusal struct {
	cause membership.Cause
	why   string
}

func (r refusal) Error() string { return r.why }

// refusedBy is the refusal that an error reply to a command means.
func refusedBy(command, reply string) refusal {
	why := command + ": " + dial.Sentence(reply)
	switch dial.ErrorCode(reply) {
	case "NOAUTH":
		return refusal{membership.NoPassword, "password required, but --masters-password-file is not set"}
	case "NOPERM":
		return refusal{membership.NoRights, why}
	case "LOADING":
		return refusal{membership.Loading, "loading its dataset"}
	}
	return refusal{membership.Unfit, why}
}

// causeOf says why a connection could not be opened. The words do not change from
// one try to the next: no addresses, which hold a new port each time.
func causeOf(err error) (membership.Cause, string) {
	var (
		refused  refusal
		login    *dial.Refusal
		name     *net.DNSError
		op       *net.OpError
		record   tls.RecordHeaderError
		distrust *tls.CertificateVerificationError
	)
	switch {
	case errors.As(err, &refused):
		return refused.cause, refused.why
	case errors.As(err, &login) && login.Command == "AUTH":
		return membership.WrongPassword, login.Error()
	case errors.As(err, &login):
		return causeOf(refusedBy(login.Command, login.Reply))
	case errors.As(err, &name) && name.IsNotFound:
		return membership.UnknownName, "host not found"
	case errors.As(err, &name):
		return membership.UnknownName, "DNS lookup failed"
	case errors.As(err, &distrust):
		return membership.Untrusted, err.Error()
	case errors.As(err, &record), errors.Is(err, dial.ErrPlaintext):
		return membership.NoTLS, dial.ErrPlaintext.Error()
	case errors.Is(err, syscall.ECONNREFUSED):
		return membership.NothingListens, "connection refused"
	case isHangUp(err):
		return membership.HangsUp, "connection accepted, then closed"
	case isSilence(err):
		return membership.Silent, reasonSilent
	case errors.As(err, &op) && op.Op == "remote error": // crypto/tls's word for an alert
		return membership.Untrusted, err.Error()
	case errors.As(err, &op):
		return membership.Unfit, op.Op + ": " + op.Err.Error()
	}
	return membership.Unfit, err.Error()
}

// reasonSilent is also why a connection is given up over which nothing comes.
const reasonSilent = "not responding"

func isSilence(err error) bool {
	var late net.Error
	return errors.As(err, &late) && late.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// isHangUp reports whether the peer closed the connection. Timing decides which error that gives.
func isHangUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, dial.ErrLost)
}
