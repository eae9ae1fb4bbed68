package forward

import (
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/data"
)

type recorder struct {
	data.Receiver
	text string
}

func (r *recorder) Receive(fragment []byte, _, _ bool) { r.text += string(fragment) }

func TestSplicerAcceptsAnyFragments(t *testing.T) {
	wire := strings.NewReplacer(" ", "\r\n").Replace
	for _, tt := range []struct {
		reply, want string
		positions   []int
		preamble    int
	}{
		{"*2 $4 a\n$1 $-1 ", "*4 $1 x $4 a\n$1 $-1 _ ", []int{0, 3}, 0},
		{"*2 $0  _ ", "*4 $0  $1 x _ _ ", []int{1, 2}, 0},
		{"*2 $2 17 *0 ", "*2 $2 17 *2 $1 x _ ", []int{0, 1}, 3},
		{"*2 >2 $1 i *1 $1 > _ $1 b ", "*4 >2 $1 i *1 $1 > _ $1 x $1 b _ ", []int{1, 3}, 0}, // from Redis before 6.2.7
		{"-ERR ", "-ERR ", []int{0, 1}, 0},
	} {
		reply := []byte(wire(tt.reply))
		for size := 1; size <= len(reply); size++ {
			got := new(recorder)
			s := splicer{Receiver: got, extra: []byte(wire("$1 x _ ")), positions: tt.positions, preamble: tt.preamble}
			for i := 0; i < len(reply); i += size {
				s.Receive(reply[i:min(i+size, len(reply))], i+size >= len(reply), false)
			}
			if got.text != wire(tt.want) {
				t.Errorf("%q in fragments of %d: got %q", tt.reply, size, got.text)
			}
		}
	}
}
