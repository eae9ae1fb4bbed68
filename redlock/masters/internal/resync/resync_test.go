package resync

import (
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/replica"
	"testing"
)

func TestResyncCopiesOnlyUnanimousFencingTokens(t *testing.T) {
	for second, want := range map[int64]int64{7: 7, 8: 0, 0: 0} {
		var f replica.Merged
		f.Add(&replica.Copy{Kind: redlock.Text, Tag: codec.Tag{ID: 5, Fence: second}}, 0)
		f.Add(&replica.Copy{Kind: redlock.Text, Tag: codec.Tag{ID: 5, Fence: 7}}, 0)
		if keys, _ := resolve([]replica.Merged{f}, 3, false); keys[0].Tag.Fence != 0 {
			t.Errorf("copied %v although a third peer lacks the lock", keys[0].Tag)
		}
		keys, _ := resolve([]replica.Merged{f}, 2, false)
		if got := keys[0].Tag; got != (codec.Tag{ID: 5, Fence: want}) {
			t.Errorf("peers have 7 and %d: copied %v, want fencing token %d", second, got, want)
		}
	}
}
