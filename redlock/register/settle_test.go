package register

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
)

// newWritten returns two proxies, of which the first has just written a value.
func newWritten(prepare func(*sim)) *sim {
	s := newDuel()
	prepare(s)
	s.registers[0].Do(&Op{Group: []byte("key"), Done: func(Result, error) {}, Run: func([]byte, time.Duration) Result {
		return Result{Write: true, Value: []byte("x"), Life: redlock.Forever, TTL: redlock.Forever}
	}})
	s.run(5 * time.Millisecond)
	return s
}

// read runs an operation that writes nothing. It returns its rounds and the value's age.
func (s *sim) read(t *testing.T, proxy int, readOnly bool) (rounds uint64, age time.Duration) {
	r := s.registers[proxy]
	before := r.Stats.Rounds.Load()
	r.Do(&Op{Group: []byte("key"), ReadOnly: readOnly, Run: func(_ []byte, a time.Duration) Result {
		age = a
		return Result{}
	}, Done: func(_ Result, err error) {
		if rounds = r.Stats.Rounds.Load() - before; err != nil {
			t.Error(err)
		}
	}})
	s.run(s.now + 20*time.Millisecond)
	return rounds, age
}

func stallOne(s *sim) { s.masters[0].stopped = time.Hour }

func TestRoundsOfReadsAfterAWrite(t *testing.T) {
	healthy := func(*sim) {}
	for _, tt := range []struct {
		name     string
		fault    func(*sim)
		proxy    int
		readOnly bool
		want     [2]uint64 // of two reads in a row
	}{
		{"another proxy", healthy, 1, true, [2]uint64{1, 1}},
		{"another proxy denies", healthy, 1, false, [2]uint64{1, 1}},
		{"same proxy, stalled master", stallOne, 0, true, [2]uint64{1, 1}},
		{"same proxy denies, stalled master", stallOne, 0, false, [2]uint64{1, 1}},
		{"another proxy, stalled master", stallOne, 1, true, [2]uint64{3, 1}},
		{"another proxy denies, stalled master", stallOne, 1, false, [2]uint64{2, 1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newWritten(tt.fault)
			for i, want := range tt.want {
				if got, _ := s.read(t, tt.proxy, tt.readOnly); got != want {
					t.Errorf("read %d took %d rounds, want %d", i+1, got, want)
				}
			}
		})
	}
}

func TestSettlingDoesNotExtendTTLs(t *testing.T) {
	s := newWritten(stallOne)
	for i := range 200 {
		s.read(t, i%2, false)
	}
	now := s.now
	if _, age := s.read(t, 0, true); now-age > 5*time.Millisecond {
		t.Errorf("a value written at the start is %v old after %v", age, now)
	}
}

func TestPeekLeavesTheWritersPromise(t *testing.T) {
	s, seen := newWritten(stallOne), ""
	r := s.registers[1]
	r.Do(&Op{Group: []byte("key"), ReadOnly: true, Peeks: true, Done: func(Result, error) {}, Run: func(value []byte, _ time.Duration) Result {
		seen = string(value)
		return Result{}
	}})
	s.run(s.now + 20*time.Millisecond)
	if rounds := r.Stats.Rounds.Load(); seen != "x" || rounds != 1 {
		t.Errorf("got %q in %d rounds, want x in 1", seen, rounds)
	}
}
