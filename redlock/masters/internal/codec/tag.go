package codec

import (
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/abstain"
	"strconv"
	"strings"
)

// Tag is what a master stores beside a lock's token.
type Tag struct {
	ID    redlock.GrantID
	Fence int64 // the fencing token, 0 for none
}

// ParseTag reads the value of a companion key. A missing or invalid part is 0.
func ParseTag(s string) (t Tag) {
	id, fence, fenced := strings.Cut(s, " ")
	if n, err := strconv.ParseUint(id, 10, 64); err == nil {
		t.ID = redlock.GrantID(n)
	}
	if fenced {
		t.Fence, _ = strconv.ParseInt(fence, 10, 64)
	}
	return t
}

func (t Tag) String() string {
	id := strconv.FormatUint(uint64(t.ID), 10)
	if t.Fence == 0 {
		return id
	}
	return id + " " + strconv.FormatInt(t.Fence, 10)
}

var PlaceholderTag = Tag{ID: abstain.PlaceholderID}

func (t Tag) IsPlaceholder() bool { return t == PlaceholderTag }
