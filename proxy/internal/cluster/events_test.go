package cluster

import "testing"

func TestEventsWhileTheMapChanges(t *testing.T) {
	// Of two proxies, the first has the key "b" and the second "a".
	n := nodeOf(proxy("a"))
	expect := func(when string, e Events, key string, want bool) {
		t.Helper()
		if got := e.Has([]byte(key)); got != want {
			t.Errorf("%s: got %t for the key %s", when, got, key)
		}
	}
	early := NewEvents(n)
	update(n, proxy("a"), proxy("b"))
	expect("a former slot", early, "a", true)
	expect("a subscription after the change", NewEvents(n), "a", false)
	expect("another port", NewEvents(nil), "a", true)

	later := proxy("a")
	later.Seq += keptFor
	update(n, later, proxy("b"))
	expect("a settled map", early, "a", false)
	expect("a settled map", early, "b", true)
	update(n, later, proxy("b", "late"))
	expect("a late owner", early, "a", true)

	later.Draining = true
	update(n, later, proxy("b"))
	update(n, later, proxy("b"), proxy("c"))
	expect("two changes", early, "b", true)
}
