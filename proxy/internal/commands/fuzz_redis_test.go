package commands

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
)

// newerOptions are of servers later than Redis 7.0.
var newerOptions = []string{"ifeq", "ifne", "ifdeq", "ifdne"}

// FuzzSetAgainstRedis: SET with any options, separated by '|', answers and
// stores what Redis would, on each state, but for the differences that we want.
func FuzzSetAgainstRedis(f *testing.F) {
	for _, seed := range []string{
		"v", "v|NX|PX|30000", "v|px|1|nx|get", "v|XX|EX|9223372036854775807", "v|KEEPTTL", "v|KEEPTTL|EX|5", "v|NX|XX", "v|EX|5|PX|5", "v|EX", "v|EX|-1", "v|PX|0",
		"v|EX| 5", "v|EX|+5", "v|EX|5.0", "v|PXAT|1", "v|EXAT|99999999999", "v|GET", "v|GET|GET", "v|NX|GET|PX|100", "v|PX|9223372036854775807", "v|EX|0x5", "|", "v|nope", "v|NX|NX", "v||",
	} {
		f.Add([]byte(seed))
	}
	conns := map[int]*realredis.Conn{}
	addr := realredis.Run(f).Addr
	for proto := 2; proto <= 3; proto++ {
		conns[proto] = realredis.Dial(f, addr, proto)
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		args := []string{"SET", "k"}
		for _, arg := range bytes.Split(in, []byte("|")) {
			if slices.Contains(newerOptions, strings.ToLower(string(arg))) {
				return
			}
			args = append(args, string(arg))
		}
		if len(args) > 12 || len(in) > 1000 {
			return
		}
		for proto, conn := range conns {
			conn.T = t
			for _, c := range compareChunk(t, conn, proto, [][]string{args}) {
				if !c.same() && !slices.ContainsFunc(differences, func(d difference) bool { return d.is(c) }) {
					t.Errorf("RESP%d %q on %s:\nreal %+v\nours %+v", proto, c.args, c.start.name, c.real, c.ours)
				}
			}
		}
	})
}
