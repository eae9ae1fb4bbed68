package masters

import (
	"strings"
	"testing"

	"redlock-proxy/resp/realredis"
)

func TestMsgpackMatchesRedis(t *testing.T) {
	t.Parallel()
	client := clientOf(t, realredis.Run(t))
	for _, lengths := range [][]int{{0, 31, 32, 255, 256, 65535, 65536}, make([]int, 15), make([]int, 16), make([]int, 2*combineMost)} {
		got, command := msgpack{}.array(len(lengths)), []string{"EVAL", "return cmsgpack.pack(ARGV)", "0"}
		for _, n := range lengths {
			value := strings.Repeat("\xc0", n)
			got, command = got.text(value), append(command, value)
		}
		if want, err := do(t, client, command...).ToString(); err != nil || string(got) != want {
			t.Errorf("%d values: got %.20q (%d bytes), want %.20q (%d bytes); error %v", len(lengths), got, len(got), want, len(want), err)
		}
	}
}
