package dial

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

// pieces is a connection over which a text arrives in pieces of a size.
type pieces struct {
	net.Conn
	text string
	size int
}

func (p *pieces) Read(b []byte) (int, error) {
	if p.text == "" {
		return 0, io.EOF
	}
	n := copy(b, p.text[:min(p.size, len(p.text))])
	p.text = p.text[n:]
	return n, nil
}

// FuzzReplies reads whatever a server may say: no reply is read past its end, nor is
// more memory taken than for what has arrived, and pieces make no difference.
func FuzzReplies(f *testing.F) {
	for _, tt := range said {
		f.Add(tt.said[:min(len(tt.said), 100)], 7)
	}
	f.Add("*2\r\n$3\r\na\r\n\r\n:-5\r\n+OK\r\n$-1\r\n*-1\r\n*0\r\n-ERR no\r\n*1\r\n*1\r\n$0\r\n\r\n", 1)
	f.Fuzz(func(t *testing.T, said string, size int) {
		read := func(size int) (all []string, why string) {
			r := Conn{Conn: &pieces{text: said, size: size}}
			for rest := said; ; {
				one, err := r.Receive(1)
				if cap(r.in) > 2*len(said)+16<<10 {
					t.Fatalf("%d bytes of memory for %d", cap(r.in), len(said))
				}
				if err != nil {
					return all, err.Error()
				}
				var found bool
				if rest, found = strings.CutPrefix(rest, one); !found || one == "" {
					t.Fatalf("%q was read of %q", one, rest)
				}
				v, behind := Cut(one)
				if _ = v.String(); behind != "" {
					t.Fatalf("%q is left of %q", behind, one)
				}
				all = append(all, strings.Clone(one))
			}
		}
		whole, why := read(max(len(said), 1))
		inPieces, why2 := read(1 + size&0xff)
		if fmt.Sprintf("%q", whole) != fmt.Sprintf("%q", inPieces) || strings.HasPrefix(why, `"`) != strings.HasPrefix(why2, `"`) {
			t.Fatalf("%q and then %s; in pieces %q and then %s", whole, why, inPieces, why2)
		}
	})
}

// said is what servers may say, what is understood of it, and why the rest is not.
var said = []struct{ said, want, why string }{
	{"+OK\r\n:12\r\n$-1\r\n$2\r\n\r\n\r\n*2\r\n:1\r\n$1\r\na\r\n", `"OK" "12" "" "\r\n" "1 a" `, "EOF"},
	{"*3\r\n*2\r\n+a\r\n*0\r\n*-1\r\n-no\r\n", `"a   no" `, "EOF"},
	{"$16777216\r\n" + strings.Repeat("x", 16<<20) + "\r\n", "", "EOF"},
	{"$67108865\r\n", "", string(errTooLong)},
	{"*2\r\n$60000000\r\n" + strings.Repeat("x", 60_000_000) + "\r\n$60000000\r\n" + strings.Repeat("x", 20<<20), "", string(errTooLong)},
	{"*1048577\r\n", "", string(errTooMany)},
	{"+" + strings.Repeat("x", longestLine), "", `"+xxx`},
	{"$1\r\nab\r\n", "", string(errLength)},
	{"+a\n", "", `"+a\n"`},
	{"HTTP/1.1 400 Bad Request\r\n", "", `"HTTP/1.1 400 Bad Request" instead of a reply: check that this is a Redis server`},
}

func TestReplies(t *testing.T) {
	for _, tt := range said {
		r, got := Conn{Conn: &pieces{text: tt.said, size: 1 << 20}}, ""
		for {
			one, err := r.Receive(1)
			if err != nil {
				if !strings.Contains(err.Error(), tt.why) {
					t.Errorf("%.20q: %v, want %s", tt.said, err, tt.why)
				}
				break
			}
			if v, _ := Cut(one); len(v.Text) < 100 {
				got += fmt.Sprintf("%q ", v)
			}
		}
		if got != tt.want {
			t.Errorf("%.20q: %s, want %s", tt.said, got, tt.want)
		}
	}
}
