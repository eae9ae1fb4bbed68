package replica

import (
	"context"
	_ "embed"
	"strconv"

	"github.com/redis/rueidis"
)

// Notes reads and writes short strings that proxies share through a master. An absent note
// is empty. TTLs are in milliseconds; 0 is none.
type Notes interface {
	Note(ctx context.Context, key string) (string, error)
	SetNote(ctx context.Context, key, text string, ttl int64) error
	// SwapNote is SetNote, but only if the note is old.
	SwapNote(ctx context.Context, key, old, text string, ttl int64) (swapped bool, err error)
}

//go:embed note.lua
var noteScript string

// Note implements [Notes].
func (s RedisWriter) Note(ctx context.Context, key string) (string, error) {
	text, err := s.do(ctx, "GET", key).ToString()
	if rueidis.IsRedisNil(err) {
		return "", nil
	}
	return text, err
}

// SetNote implements [Notes].
func (s RedisWriter) SetNote(ctx context.Context, key, text string, ttl int64) error {
	return s.do(ctx, "EVAL", noteScript, "1", key, text, strconv.FormatInt(ttl, 10)).Error()
}

// SwapNote implements [Notes].
func (s RedisWriter) SwapNote(ctx context.Context, key, old, text string, ttl int64) (bool, error) {
	return s.do(ctx, "EVAL", noteScript, "1", key, text, strconv.FormatInt(ttl, 10), old).AsBool()
}
