package keystore

import (
	"bytes"
	"slices"
	"testing"

	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp"
)

// A command may panic after it has modified a value, and before it has noted the change.
func TestPanicDiscardsAnUnnotedChange(t *testing.T) {
	s, panics := New(offline.q, offline.r), 0
	s.OnPanic = func(*resp.PanicError) { panics++ }
	spoil := &Task{Run: func(keys *keyspace.Keys) any {
		if err := keys.Restore([]byte("g"), nil, 0, false); err != nil { // deletes the key, and notes no change
			t.Error(err)
		}
		panic("injected")
	}}
	faulty := step(func(g *group) register.Result {
		w := workspace{s: s, keys: g.Keys, loaded: func([]byte) bool { return true }}
		r := w.run(spoil)
		return register.Result{Write: r.Changed, Reply: r.err}
	})
	incr := commandTask("INCR g", false)

	want, wantValue := runInBatches([]any{incr, incr}, 2, nil)
	want = slices.Insert(want, 1, fault.Internal.Text+" false 0")
	got, value := runInBatches([]any{incr, faulty, incr}, 3, nil)
	if !slices.Equal(got, want) || !bytes.Equal(value, wantValue) || panics == 0 {
		t.Errorf("got %q and the value %q after %d panics, want %q and %q", got, value, panics, want, wantValue)
	}
}
