package replica

import (
	"strings"
	"testing"
)

func TestBatchesAreBoundedInKeysAndBytes(t *testing.T) {
	small, large := make([]string, 1000), strings.Repeat("k", ReadBytes)
	for _, tt := range []struct {
		names []string
		want  int
	}{
		{nil, 0},
		{small[:3], 3},
		{small, ReadBatch},
		{[]string{large, "a"}, 1},
		{[]string{"a", large, "b"}, 2},
	} {
		if got := batchOf(tt.names); got != tt.want {
			t.Errorf("%d names: a batch of %d, want %d", len(tt.names), got, tt.want)
		}
	}
}
