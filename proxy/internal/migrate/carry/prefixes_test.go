package carry

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestPrefixesStayBoundedAndCoverEveryCall(t *testing.T) {
	var p Prefixes
	added := [][]byte{[]byte("job:"), []byte(strings.Repeat("x", 1000))}
	for i := range 10 * maxPrefixes {
		added = append(added, fmt.Appendf(nil, "lock:%05d:", i))
	}
	for _, prefix := range added {
		p.Add(prefix, "sha")
	}
	all := p.All()
	if len(all) > maxPrefixes || len(all) < maxPrefixes/10 {
		t.Errorf("got %d prefixes, want at most %d, shortened no more than necessary", len(all), maxPrefixes)
	}
	for _, prefix := range added {
		if !slices.ContainsFunc(all, func(kept Prefix) bool { return bytes.HasPrefix(prefix, kept.Text) }) {
			t.Fatalf("%q is forgotten", prefix)
		}
	}
}

func TestPrefixWithinOneGroupIsNotKept(t *testing.T) {
	var p Prefixes
	p.Add([]byte("{lock:a}:"), "closed")
	p.Add([]byte("{lock:"), "open")
	if all := p.All(); len(all) != 1 || all[0].Script != "open" {
		t.Errorf("got %q, want only the prefix with an open hash tag", all)
	}
}
