package masters

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"redlock-proxy/redlock/membership"
)

// What is said of a master that can not be reached is the same at each try, or
// each would be news: system errors hold our own port, which is a new one.
func TestCausesDoNotChangeFromTryToTry(t *testing.T) {
	try := func(port int, op string, err error) error {
		return fmt.Errorf("SELECT: %w", &net.OpError{Op: op, Net: "tcp", Source: &net.TCPAddr{Port: port}, Addr: &net.TCPAddr{Port: 6379}, Err: err})
	}
	for _, tt := range []struct {
		err  error
		want membership.Cause
	}{
		{os.ErrDeadlineExceeded, membership.Silent},
		{os.NewSyscallError("connect", syscall.EHOSTUNREACH), membership.Silent},
		{os.NewSyscallError("connect", syscall.ECONNREFUSED), membership.NothingListens},
		{&net.DNSError{Err: "no such host", Name: "redis-1", IsNotFound: true}, membership.UnknownName},
		{&net.DNSError{Err: "server misbehaving", Name: "redis-1"}, membership.UnknownName},
		{refusal{membership.WrongPassword, "it refuses the password"}, membership.WrongPassword},
		{syscall.ECONNRESET, membership.HangsUp},
		{syscall.EPIPE, membership.HangsUp},
		{io.EOF, membership.HangsUp},
		{errors.New("something else"), membership.Unfit},
	} {
		cause, why := causeOf(try(1001, "read", tt.err))
		if again, same := causeOf(try(1002, "read", tt.err)); cause != tt.want || why == "" || again != cause || same != why {
			t.Errorf("%v: %d %q, then %d %q; want %d", tt.err, cause, why, again, same, tt.want)
		}
	}
}
