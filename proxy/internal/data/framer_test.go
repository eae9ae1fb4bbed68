package data

import (
	"strings"
	"testing"
)

func TestFramerFindsTheEndWhateverThePieces(t *testing.T) {
	replies := []string{
		"+OK\r\n", "-ERR no\r\n", ":-12\r\n", "$-1\r\n", "$0\r\n\r\n", "$5\r\na\r\nbc\r\n", "*-1\r\n", "*0\r\n",
		"*2\r\n*2\r\n:1\r\n$1\r\na\r\n$-1\r\n", "%2\r\n+a\r\n:1\r\n+b\r\n*1\r\n_\r\n", "~1\r\n#t\r\n", ",-1.5e9\r\n", "(123456789012345678901234567890\r\n",
		"=5\r\ntxt:a\r\n", "!3\r\nERR\r\n", ">2\r\n+a\r\n+b\r\n", "|1\r\n+ttl\r\n:1\r\n*2\r\n:1\r\n|1\r\n+x\r\n+y\r\n:2\r\n",
		"*2\r\n>2\r\n+invalidate\r\n*1\r\n$1\r\na\r\n+OK\r\n*1\r\n>2\r\n+invalidate\r\n_\r\n_\r\n", // from Redis before 6.2.7
		"$1000\r\n" + strings.Repeat("*9\r\n", 250) + "\r\n",
	}
	all := strings.Join(replies, "")
	for size := 1; size <= len(all); size += 1 + size/3 {
		var f framer
		var got []string
		reply := ""
		for i := 0; i < len(all); i += size {
			for b := all[i:min(i+size, len(all))]; b != ""; {
				n, ended, err := f.next([]byte(b))
				if err != nil {
					t.Fatal(err)
				}
				reply, b = reply+b[:n], b[n:]
				if ended {
					got, reply = append(got, reply), ""
				}
			}
		}
		if strings.Join(got, "|") != strings.Join(replies, "|") || reply != "" {
			t.Fatalf("in pieces of %d: got %q and %q", size, got, reply)
		}
	}
}

func TestFramerRefusesWhatIsNoReply(t *testing.T) {
	for _, in := range []string{"HTTP/1.1 400", "\x15\x03\x01", "\r\n"} {
		var f framer
		if _, _, err := f.next([]byte(in)); err == nil {
			t.Errorf("%q was taken for a reply", in)
		}
	}
}
