package commands

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
)

// waiter is as long as the name of a Redisson thread.
func waiter(i int) string { return fmt.Sprintf("%040d", i) }

// fairQueue returns the commands that queue n waiters for the fair lock of libraryScripts.
func fairQueue(n int) [][]string {
	names, deadlines := []string{"RPUSH", "q:{n}"}, []string{"ZADD", "t:{n}"}
	for i := range n {
		names, deadlines = append(names, waiter(i)), append(deadlines, fmt.Sprint(1e12+300_000*int64(i)), waiter(i))
	}
	return [][]string{names, deadlines}
}

// handOver returns the commands with which waiter i takes the lock and releases it.
func handOver(i int) (all [][]string) {
	for _, s := range libraryScripts["fair lock"][:2] {
		all = append(all, append(append([]string{"EVAL", s.text, "3"}, strings.Fields(s.keys)...), "600000", waiter(i), "1", "300000"))
	}
	return all
}

func TestFairLockServesAFullQueue(t *testing.T) {
	s, conn := newStored("n"), realredis.Dial(t, realredis.Run(t).Addr, 2)
	steps := append(append(fairQueue(4700), handOver(0)...), handOver(1)...)
	for _, args := range append(steps, []string{"ZRANGE", "t:{n}", "-100", "-1", "WITHSCORES"}) {
		if got, want := s.do(t, 2, args), conn.Do(args)[0]; got != want {
			t.Fatalf("%.40q: got %.200q, want %.200q", args[:2], got, want)
		}
	}
}

// BenchmarkFairLockHandOver includes decoding and encoding the group.
func BenchmarkFairLockHandOver(b *testing.B) {
	s, steps := newStored("n"), handOver(0)
	for _, args := range fairQueue(3000) {
		s.do(b, 2, args)
	}
	queued := s.value
	b.ReportAllocs()
	for b.Loop() {
		s.value = queued
		if got := s.do(b, 2, steps[0]) + s.do(b, 2, steps[1]); got != "$-1\r\n:1\r\n" {
			b.Fatalf("%q", got)
		}
	}
}
