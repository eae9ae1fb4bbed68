package data

import (
	"strings"
	"testing"

	"redlock-proxy/internal/dial"
)

// TestAnOldServerDoesNotTellAllKeys: who may not use all may not run what has others.
func TestAnOldServerDoesNotTellAllKeys(t *testing.T) {
	const redis6 = "*3 " +
		"*7 $3 get :2 *2 +readonly +fast :1 :1 :1 *1 +@read " +
		"*7 $11 zunionstore :-4 *2 +write +movablekeys :1 :1 :1 *1 +@write " +
		"*7 $4 eval :-3 *2 +noscript +movablekeys :0 :0 :0 *1 +@scripting "
	reply, _ := dial.Cut(strings.ReplaceAll(redis6, " ", "\r\n"))
	r := &Redis{}
	r.table.Store(tableOf(reply))
	for line, want := range map[string]bool{"GET a": false, "ZUNIONSTORE a 1 b": true, "EVAL x 1 a": true} {
		var args [][]byte
		for _, arg := range strings.Fields(line) {
			args = append(args, []byte(arg))
		}
		if f, known := r.Describe(args); !known || f.Hidden != want {
			t.Errorf("%s: got %+v, %v", line, f, known)
		}
	}
}
