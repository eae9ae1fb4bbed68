package keyspace

import (
	"strings"
	"testing"
	"time"
)

// These replies changed after Redis 7.0, so the comparisons with that version cannot check them.
func TestRepliesFollowRedis8(t *testing.T) {
	keys := New([]byte("g"), nil)
	for _, test := range []struct {
		line  string
		proto int
		want  string // with spaces for line ends
	}{
		{"zadd g 1.5 a 2 b 1e17 c", 2, ":3"},
		{"zrank g a WITHSCORE", 2, "*2 :0 $3 1.5"},
		{"zrank g b withscore", 3, "*2 :1 ,2"},
		{"zrevrank g a withscore", 3, "*2 :2 ,1.5"},
		{"zrevrank g c withscore", 2, "*2 :0 $18 100000000000000000"},
		{"zrevrank g a", 2, ":2"},
		{"zrank g nobody", 2, "$-1"},
		{"zrank g nobody withscore", 2, "*-1"},
		{"zrevrank {g}absent a withscore", 2, "*-1"},
		{"zrevrank {g}absent a withscore", 3, "_"},
		{"zrank g a withscores", 2, "-" + SyntaxError},
		{"zrevrank g a withscore x", 2, "-ERR wrong number of arguments for 'zrevrank' command"},

		{"rpush {g}list a b a", 2, ":3"},
		{"zrank {g}list a withscore", 2, "-" + WrongType},
		{"zrank {g}list a x", 2, "-" + SyntaxError},
		{"lrem {g}list -9223372036854775808 a", 2, "-" + NotInteger},
		{"lrem {g}list -9223372036854775807 a", 2, ":2"},
	} {
		reply := keys.Do(words(strings.Fields(test.line)), time.Now())
		if got := strings.ReplaceAll(string(reply.Append(nil, test.proto)), "\r\n", " "); got != test.want+" " {
			t.Errorf("RESP%d %s: got %q, want %q", test.proto, test.line, got, test.want)
		}
	}
}
