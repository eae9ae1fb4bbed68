package codec_test

import (
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"strings"
	"testing"
)

func TestMsgpackMatchesRedis(t *testing.T) {
	t.Parallel()
	client := mastertest.ClientOf(t, realredis.Run(t))
	for _, lengths := range [][]int{{0, 31, 32, 255, 256, 65535, 65536}, make([]int, 15), make([]int, 16), make([]int, 256)} {
		got, command := codec.Msgpack{}.Array(len(lengths)), []string{"EVAL", "return cmsgpack.pack(ARGV)", "0"}
		for _, n := range lengths {
			value := strings.Repeat("\xc0", n)
			got, command = got.Text(value), append(command, value)
		}
		if want, err := mastertest.Do(t, client, command...).ToString(); err != nil || string(got) != want {
			t.Errorf("%d values: got %.20q (%d bytes), want %.20q (%d bytes); error %v", len(lengths), got, len(got), want, len(want), err)
		}
	}
}
