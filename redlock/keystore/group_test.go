package keystore

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

// runTasks runs steps on the group g, without masters.
func runTasks(steps []any, value []byte) []register.Result {
	return offline.runSteps(steps, value, 0, &register.View{Group: []byte("g")})
}

var offline = func() *Store {
	q := redlock.New(redlock.Config{Clock: redlock.SystemClock(), OpTimeout: time.Second})
	return New(q, register.New(q))
}()

// commandTask runs a command on the group g. With abort it acts like a script that is then refused.
func commandTask(line string, abort bool) any {
	args := bytes.Fields([]byte(line))
	task := &Task{Run: func(keys *keyspace.Keys) any {
		reply := keys.Do(args, time.Unix(1, 0))
		if abort {
			keys.Forget()
		}
		return fmt.Sprintf("%.200q %q", reply.Append(nil, 2), keys.Pushed())
	}}
	return step(func(g *group) register.Result {
		w := workspace{s: g.s, keys: g.Keys, loaded: func([]byte) bool { return true }}
		r := w.run(task)
		return register.Result{Write: r.Changed, TTL: r.ttl, Reply: r.Reply}
	})
}

func TestKnownAbsentUsesNoKey(t *testing.T) {
	task := &Task{Run: func(keys *keyspace.Keys) any {
		return [3]bool{keys.KnownAbsent([]byte("g")), keys.KnownAbsent([]byte("other")), keys.KnownAbsent([]byte("redisson_unlock_latch:{other}:1"))}
	}}
	r := runTasks([]any{step(func(g *group) register.Result { return g.runTask(task) })}, nil)[0].Reply.(*run)
	if want := [3]bool{true, false, false}; r.Reply != want || len(r.Accessed) != 0 {
		t.Errorf("got %v after using %d keys, want %v after using none", r.Reply, len(r.Accessed), want)
	}
}

func TestGroupShowsOnlyItsOwnUnlockMarkers(t *testing.T) {
	for key, wantMissing := range map[string]bool{
		"redisson_unlock_latch:{g}:1":     false,
		"redisson_unlock_latch:{other}:1": true,
		"redisson_unlock_latch:untagged":  true,
	} {
		task := &Task{Run: func(keys *keyspace.Keys) any {
			return keys.Do([][]byte{[]byte("SET"), []byte(key), []byte("1")}, time.Unix(1, 0))
		}}
		result := runTasks([]any{step(func(g *group) register.Result { return g.runTask(task) })}, nil)[0]
		if missing := len(result.Reply.(*run).missing) > 0; missing != wantMissing || result.Write == wantMissing {
			t.Errorf("%s: got missing %v and write %v, want %v and %v", key, missing, result.Write, wantMissing, !wantMissing)
		}
	}
}

// runInBatches runs tasks as the register does, at most size at a time.
func runInBatches(tasks []any, size int, value []byte) (outcomes []string, final []byte) {
	for len(outcomes) < len(tasks) {
		rest := tasks[len(outcomes):]
		for _, r := range runTasks(rest[:min(size, len(rest))], value) {
			if outcomes = append(outcomes, fmt.Sprint(r.Reply, r.Write, r.TTL)); r.Write {
				value = r.Value
			}
		}
	}
	return outcomes, value
}

func TestBatchEqualsItsTasksOneByOne(t *testing.T) {
	var choices []any
	for _, command := range []string{
		"INCR K", "APPEND K 1", "GET K", "DEL K", "PEXPIRE K 5000", "PTTL K", "HINCRBY K f 1", "HDEL K f", "RPUSH K a b", "LPOP K",
		"LRANGE K 0 -1", "RENAME K {g}0", "ZADD K XX 1 a", "SET K " + strings.Repeat("x", 400<<10),
	} {
		for i := range 6 {
			choices = append(choices, commandTask(strings.Replace(command, "K", fmt.Sprint("{g}", i%3), 1), i == 0))
		}
	}
	for seed := range uint64(30) {
		random, tasks := rand.New(rand.NewPCG(seed, 0)), make([]any, 50)
		for i := range tasks {
			tasks[i] = choices[random.IntN(len(choices))]
		}
		want, wantValue := runInBatches(tasks, 1, nil)
		if got, value := runInBatches(tasks, len(tasks), nil); !reflect.DeepEqual(got, want) || !bytes.Equal(value, wantValue) {
			t.Fatalf("seed %d:\ngot  %q\nwant %q", seed, got, want)
		}
	}
}

// BenchmarkGroupRound runs one round of INCRs on a group of counters.
func BenchmarkGroupRound(b *testing.B) {
	for _, keys := range []int{100, 1000, 10_000} {
		tasks := make([]any, keys)
		for i := range tasks {
			tasks[i] = commandTask(fmt.Sprint("INCR {g}", i), false)
		}
		_, value := runInBatches(tasks, 100, nil)
		for _, ops := range []int{1, 100} {
			b.Run(fmt.Sprintf("keys=%d/ops=%d", keys, ops), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					runTasks(tasks[:ops], value)
				}
			})
		}
	}
}
