package glob

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
)

func TestPatternsAreLikeRealRedis(t *testing.T) {
	addr := dial.Addr{Address: realredis.Run(t).Addr}
	names := []string{"", "a", "b", "ab", "abc", "aab", "a*", "[", "]", "a]", "\\", "-", "^", "ba-", "a\nb"}
	rnd := testenv.Rand(t)
	random := func(letters string, most int) string {
		b := make([]byte, rnd.IntN(most))
		for i := range b {
			b[i] = letters[rnd.IntN(len(letters))]
		}
		return string(b)
	}
	for range 300 {
		names = append(names, random("aabc[]^-*?\\", 7))
	}
	slices.Sort(names)
	names = slices.Compact(names)
	ear, asker := talkTo(t, addr), talkTo(t, addr)
	if _, err := ear.Ask(dial.AppendCommand(nil, append([]string{"SUBSCRIBE"}, names...)...), len(names)); err != nil {
		t.Fatal(err)
	}
	patterns := []string{"**", "a**", "[^]*", "[]a", "[a-]", "[c-a]", "[\\]]", "\\", "*\\", "[", "[^", "*[", "[a", "?"}
	for range 3000 {
		patterns = append(patterns, random("aabc**?[]^-\\", 9))
	}
	for _, pattern := range patterns {
		replies, err := asker.Do([]string{"PUBSUB", "CHANNELS", pattern})
		if err != nil {
			t.Fatal(err)
		}
		var got, want []string
		for _, name := range replies[0].Elements() {
			want = append(want, name.Text)
		}
		for _, name := range names {
			if Match(pattern, name) {
				got = append(got, name)
			}
		}
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Fatalf("%q matches %q, in Redis %q", pattern, got, want)
		}
	}
}

func TestMayMatchPrefix(t *testing.T) {
	for pattern, want := range map[string]bool{
		"*": true, "a*": true, "abc": true, "ab*x": true, "??c": true, "[^b][a-c]c": true, `\a\bc`: true,
		"": false, "a": false, "b*": false, "ac*": false, "[^a]*": false, `\**`: false, "[*]*": false, "[ab": false,
	} {
		if got := MayMatchPrefix(pattern, "ab"); got != want {
			t.Errorf("%q: got %v, want %v", pattern, got, want)
		}
	}
}

func talkTo(t *testing.T, addr dial.Addr) *dial.Conn {
	conn, err := dial.Open(t.Context(), &addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	return &dial.Conn{Conn: conn}
}
