package proxy

import (
	"strconv"
	"strings"
	"time"

	"redlock-proxy/redlock/register"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

// blocking is a command that waits for an element, such as BLPOP.
type blocking struct {
	take  string // what takes one, if there is any
	keys  [][]byte
	rest  [][]byte // of its arguments
	named bool     // the reply says from which key it came
	until time.Time
}

const (
	badTimeout      = "ERR timeout is not a float or out of range"
	negativeTimeout = "ERR timeout is negative"
)

// keyWaited is about what it takes in memory to wait for a key.
const keyWaited = 1 << 10

// lookAgain is how long a waiter relies on being told of new elements.
const lookAgain = time.Second

// blockingOf reads such a command. take is empty if it is another one.
func blockingOf(args [][]byte) (b blocking, errText string) {
	name, last := strings.ToLower(string(args[0])), len(args)-1
	switch name {
	case "blpop", "brpop", "bzpopmin", "bzpopmax":
		b.take, b.named = name[1:], true
		if last >= 2 {
			b.keys = args[1:last]
		}
	case "brpoplpush":
		if b.take = "rpoplpush"; last == 3 {
			b.keys, b.rest = args[1:2], args[2:3]
		}
	case "blmove":
		if b.take = "lmove"; last == 5 {
			b.keys, b.rest = args[1:2], args[2:5]
		}
	default:
		return b, ""
	}
	if b.keys == nil {
		return b, "ERR wrong number of arguments for '" + name + "' command"
	}
	if errText = commands.TooMany(b.keys); errText != "" {
		return b, errText
	}
	seconds, err := strconv.ParseFloat(string(args[last]), 64)
	switch {
	case err != nil || seconds != seconds || seconds > 1e9:
		return b, badTimeout
	case seconds < 0:
		return b, negativeTimeout
	case seconds > 0:
		b.until = time.Now().Add(time.Duration(seconds * float64(time.Second)))
	}
	return b, ""
}

// blocks answers a command that waits for an element. It reports false for all others.
func (s *session) blocks(req *request, args [][]byte) bool {
	if s.srv.groups == nil || !s.Authed || !commands.Blocks(args[0]) {
		return false
	}
	b, fault := blockingOf(args)
	switch {
	case fault != "":
		s.answer(req, resp.AppendError(req.reply, fault))
	case b.take != "":
		s.block(req, &b)
	}
	return b.take != ""
}

// signal gives lists an element, for one of those who wait for a lock that was released by
// a script which pushes to them. It lives as long as it takes to be told of it.
func (s *session) signal(db int, lists [][]byte) {
	if s.srv.groups == nil {
		return
	}
	for _, list := range lists {
		go func() {
			_, err := s.change(db, keyspace.Group(list), func(keys *keyspace.Keys) any {
				if r := keys.Do([][]byte{[]byte("EXISTS"), list}, time.Now()); r.Int == 0 {
					keys.Do([][]byte{[]byte("RPUSH"), list, []byte("1")}, time.Now())
					keys.Do([][]byte{[]byte("PEXPIRE"), list, []byte("1000")}, time.Now())
				}
				return nil
			})
			if err == nil {
				s.srv.waiting.pushed(db, [][]byte{list})
			}
		}()
	}
}

// change runs f on the keys of a group, and waits for what it returned when it happened.
func (s *session) change(db int, group []byte, f func(*keyspace.Keys) any) (result any, err error) {
	done := make(chan struct{})
	s.startChange(db, group, f, func(r any, fault error) {
		result, err = r, fault
		close(done)
	})
	<-done
	return result, err
}

// startChange is change for who does not wait: done gets the result.
func (s *session) startChange(db int, group []byte, f func(*keyspace.Keys) any, done func(result any, err error)) {
	r, err := s.srv.groups.Register(db)
	if err != nil {
		done(nil, err)
		return
	}
	q, err := s.srv.open(db)
	if err != nil {
		done(nil, err)
		return
	}
	r.Do(keysOp(q, group, f, func(r register.Result, err error) {
		if fault, bad := r.Reply.(error); bad {
			err = fault
		}
		done(r.Reply, err)
	}))
}
