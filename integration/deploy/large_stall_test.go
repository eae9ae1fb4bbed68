package deploy

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// stall tracks what each key may hold if commands can fail with NOQUORUM. An absent key has the empty value.
type stall struct {
	mu           sync.Mutex
	acknowledged map[string]string
	unknown      map[string][]string // the values of failed writes, which may have taken effect
	failures     []stallFailure
}

type stallFailure struct {
	at   time.Time
	what string
}

func newStall() *stall {
	return &stall{acknowledged: map[string]string{}, unknown: map[string][]string{}}
}

func isNoQuorum(reply string) bool { return strings.HasPrefix(reply, "-NOQUORUM ") }

// blame records a failure that needs the evidence of a stall.
func (s *stall) blame(failure string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures = append(s.failures, stallFailure{time.Now(), failure})
}

// observe records a command. It reports whether the reply is NOQUORUM, or fits what the keys may hold.
func (s *stall) observe(command []string, reply string) bool {
	failed := isNoQuorum(reply)
	if failed {
		s.blame(strings.Join(command[:2], " ") + ": " + reply)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	possible := failed || s.fits(command, reply)
	keys, value := written(command)
	for _, key := range keys {
		if failed {
			s.unknown[key] = append(s.unknown[key], value)
		} else if reply != "$-1" {
			s.acknowledged[key] = value
		}
	}
	return possible
}

func written(command []string) (keys []string, value string) {
	switch command[0] {
	case "SET":
		return command[1:2], command[2]
	case "DEL":
		return command[1:], ""
	}
	return nil, ""
}

func (s *stall) fits(command []string, reply string) bool {
	switch keys := command[1:]; command[0] {
	case "GET", "MGET": // no value contains a space
		return slices.EqualFunc(keys, strings.Split(strings.Trim(reply, "[]"), " "), s.mayShow)
	case "EXISTS", "DEL":
		return s.mayCount(keys, reply)
	case "EXPIRE":
		return s.mayCount(keys[:1], reply)
	case "SET":
		mayBeAbsent, mayExist := s.mayCount(keys[:1], ":0"), s.mayCount(keys[:1], ":1")
		maySet, mayRefuse := true, false
		if slices.Contains(command, "NX") {
			maySet, mayRefuse = mayBeAbsent, mayExist
		} else if slices.Contains(command, "XX") {
			maySet, mayRefuse = mayExist, mayBeAbsent
		}
		if reply == "+OK" {
			return maySet
		}
		return reply == "$-1" && mayRefuse
	}
	return false
}

func (s *stall) values(key string) []string {
	return append([]string{s.acknowledged[key]}, s.unknown[key]...)
}

func (s *stall) mayShow(key, reply string) bool {
	if reply == "$-1" {
		return slices.Contains(s.values(key), "")
	}
	value, _ := strconv.Unquote(reply)
	return value != "" && slices.Contains(s.values(key), value)
}

// mayCount reports whether the reply can be the number of keys that exist.
func (s *stall) mayCount(keys []string, reply string) bool {
	least, most := 0, 0
	for _, key := range keys {
		if slices.Min(s.values(key)) != "" {
			least++
		}
		if slices.Max(s.values(key)) != "" {
			most++
		}
	}
	n, err := strconv.Atoi(strings.TrimPrefix(reply, ":"))
	return err == nil && least <= n && n <= most
}

func TestStallExplainsNoWrongValue(t *testing.T) {
	const noQuorum = "-NOQUORUM no majority"
	for command, replies := range map[string]struct{ possible, wrong []string }{
		"GET kept":                  {[]string{`"old"`, noQuorum}, []string{`"new"`, `"ol"`, "$-1", "-ERR other", ""}},
		"GET replaced":              {[]string{`"old"`, `"new"`}, []string{`"other"`, "$-1"}},
		"GET created":               {[]string{`"new"`, "$-1"}, []string{`"old"`, `""`}},
		"MGET kept created":         {[]string{`["old" $-1]`}, []string{`[$-1 "new"]`, `["old"]`}},
		"DEL kept replaced created": {[]string{":2", ":3"}, []string{":1", ":4"}},
		"EXPIRE replaced 500":       {[]string{":1"}, []string{":0"}},
		"SET created v XX":          {[]string{"+OK", "$-1"}, nil},
		"SET kept v XX":             {[]string{"+OK"}, []string{"$-1"}},
		"SET unused v NX":           {[]string{"+OK"}, []string{"$-1"}},
	} {
		for i, reply := range slices.Concat(replies.possible, replies.wrong) {
			s := newStall()
			s.observe([]string{"SET", "kept", "old"}, "+OK")
			s.observe([]string{"SET", "replaced", "old"}, "+OK")
			s.observe([]string{"SET", "replaced", "new"}, noQuorum)
			s.observe([]string{"SET", "created", "new"}, noQuorum)
			if got, want := s.observe(strings.Fields(command), reply), i < len(replies.possible); got != want {
				t.Errorf("%s answered %s: got %v, want %v", command, reply, got, want)
			}
		}
	}
}
