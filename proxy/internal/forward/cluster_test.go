package forward

import (
	"strings"
	"testing"

	"redlock-proxy/internal/fault"
	"redlock-proxy/resp"
)

// wholeReply collects the fragments of a reply.
type wholeReply struct{ strings.Builder }

func (r *wholeReply) Receive(fragment []byte, _, _ bool) { r.Write(fragment) }
func (r *wholeReply) Cut()                               {}

func filtered(reply string, preamble, fragment int) string {
	var out wholeReply
	f := keyFilter{Receiver: &out, cause: new(fault.Cause), preamble: preamble, keep: func(key []byte) bool { return string(key) != "drop" }}
	for ; len(reply) > fragment; reply = reply[fragment:] {
		f.Receive([]byte(reply[:fragment]), false, false)
	}
	f.Receive([]byte(reply), true, false)
	return out.String()
}

func TestKeyFilter(t *testing.T) {
	const drop, keep, cursor = "$4\r\ndrop\r\n", "$0\r\n\r\n$4\r\n\r\n*1\r\n", "*2\r\n$2\r\n17\r\n"
	for _, test := range []struct {
		reply    string
		preamble int
		want     string
	}{
		{"*4\r\n" + drop + keep + drop, 0, "*2\r\n" + keep},
		{cursor + "*3\r\n" + keep + drop, 3, cursor + "*2\r\n" + keep},
		{cursor + "*0\r\n", 3, cursor + "*0\r\n"},
		{"-ERR invalid cursor\r\n", 3, "-ERR invalid cursor\r\n"},
		{"-NOPERM\r\n", 0, "-NOPERM\r\n"},
	} {
		for fragment := 1; fragment <= len(test.reply); fragment++ {
			if got := filtered(test.reply, test.preamble, fragment); got != test.want {
				t.Errorf("%q in fragments of %d: got %q, want %q", test.reply, fragment, got, test.want)
			}
		}
	}
}

func TestKeyFilterIsBounded(t *testing.T) {
	key := string(resp.AppendBulk(nil, make([]byte, maxFiltered/16)))
	if got := filtered("*17\r\n"+strings.Repeat(key, 17), 0, 64<<10); got != "-"+errListingTooLarge+"\r\n" {
		t.Errorf("got %.40q, want an error", got)
	}
}
