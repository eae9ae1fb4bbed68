package admin

import (
	"strconv"
	"strings"
	"time"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

const errNoCluster = "ERR This instance has cluster support disabled"

// none answers an empty list.
func none(_ *Commands, _ *Client, _ [][]byte, dst []byte) []byte { return resp.AppendArray(dst, 0) }

func ping(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	switch len(args) {
	case 1:
		return resp.AppendStatus(dst, "PONG")
	case 2:
		return resp.AppendBulk(dst, args[1])
	}
	return resp.AppendError(dst, catalog.WrongArity("ping"))
}

// echo returns its argument, byte for byte: StackExchange.Redis and phpredis
// use it to check the connection.
func echo(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	return resp.AppendBulk(dst, args[1])
}

// timeNow answers TIME with the proxy's wall clock.
func timeNow(_ *Commands, _ *Client, _ [][]byte, dst []byte) []byte {
	now := time.Now()
	dst = resp.AppendArray(dst, 2)
	dst = resp.AppendBulkString(dst, strconv.FormatInt(now.Unix(), 10))
	return resp.AppendBulkString(dst, strconv.Itoa(now.Nanosecond()/1000))
}

// LockReplicas returns how many of the wanted replicas WAIT confirms for locks on the masters. A reply
// about a lock means that a quorum stores it, so all but one of those masters count as replicas. The
// result never exceeds wanted, because Redisson reads INFO again after an unexpected count.
func (s *Commands) LockReplicas(wanted int64) int64 {
	return min(max(wanted, 0), int64(s.cfg.Journal.Copies()-1))
}

// wait answers WAIT numreplicas timeout at once, because waiting could not raise the count.
func wait(s *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	wanted, replicasOK := keyspace.ParseInt(args[1])
	timeout, timeoutOK := keyspace.ParseInt(args[2])
	switch {
	case !replicasOK:
		return resp.AppendError(dst, errNotInt)
	case !timeoutOK:
		return resp.AppendError(dst, "ERR timeout is not an integer or out of range")
	case timeout < 0:
		return resp.AppendError(dst, "ERR timeout is negative")
	}
	return resp.AppendInt(dst, s.LockReplicas(wanted))
}

// ok answers +OK.
func ok(_ *Commands, _ *Client, _ [][]byte, dst []byte) []byte { return resp.AppendStatus(dst, "OK") }

// text is a handler that always answers the same error.
func text(message string) handler {
	return func(_ *Commands, _ *Client, _ [][]byte, dst []byte) []byte { return resp.AppendError(dst, message) }
}

// number is a handler that always answers the same number.
func number(n int64) handler {
	return func(_ *Commands, _ *Client, _ [][]byte, dst []byte) []byte { return resp.AppendInt(dst, n) }
}

// help is a handler that answers lines for people.
func help(lines ...string) handler {
	return func(_ *Commands, _ *Client, _ [][]byte, dst []byte) []byte { return appendLines(dst, lines) }
}

// appendLines appends an array of lines that redis-cli prints one below the
// other.
func appendLines(dst []byte, lines []string) []byte {
	return appendWords(dst, 2, lines) // a set is an array in RESP2
}

// is reports whether b is the given lower-case word in any case.
func is(b []byte, word string) bool {
	return len(b) == len(word) && strings.EqualFold(string(b), word)
}

// upper is a command's name as error texts show it.
func upper(name []byte) string { return strings.ToUpper(string(name)) }
