package memo

import (
	"strconv"
	"testing"
)

func TestGet(t *testing.T) {
	for name, tt := range map[string]struct {
		cache  *Cache[int]
		text   string
		parses int
	}{
		"valid text is parsed once": {new(Cache[int]), "7", 1},
		"errors are not cached":     {new(Cache[int]), "x", 2},
		"nil cache":                 {nil, "7", 2},
	} {
		parses := 0
		want, wantErr := strconv.Atoi(tt.text)
		for range 2 {
			got, err := tt.cache.Get([]byte(tt.text), func() (int, error) { parses++; return want, wantErr })
			if got != want || err != wantErr {
				t.Errorf("%s: got %d, %v, want %d, %v", name, got, err, want, wantErr)
			}
		}
		if parses != tt.parses {
			t.Errorf("%s: parsed %d times, want %d", name, parses, tt.parses)
		}
	}
}

func TestCacheIsBounded(t *testing.T) {
	var c Cache[int]
	for i := range 3 * capacity {
		got, _ := c.Get([]byte(strconv.Itoa(i)), func() (int, error) { return i, nil })
		if got != i || len(c.values) > capacity {
			t.Fatalf("text %d: got %d with %d values cached", i, got, len(c.values))
		}
	}
}
