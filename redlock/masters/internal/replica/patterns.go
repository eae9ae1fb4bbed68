package replica

import (
	"context"
	_ "embed"

	"github.com/redis/rueidis"

	"redlock-proxy/redlock/membership"
)

// PatternsIndex is the field that lists the fields of the entries, separated by spaces.
const PatternsIndex = "index"

// PatternsKey names the hash that has each application's entry of [membership.Patterns].
func PatternsKey(quorum string) string { return membership.OwnKey(quorum, "patterns") }

// StoredPatterns reads and writes the fields of [PatternsKey]. An absent field is empty.
type StoredPatterns interface {
	ReadPatterns(ctx context.Context, field string) (string, error)
	// SwapPatterns sets a field if it is old, and returns what it holds afterwards. It fails unless the key guard exists.
	SwapPatterns(ctx context.Context, guard, field, old, text string) (present string, err error)
}

//go:embed patterns.lua
var patternsScript string

// ReadPatterns implements [StoredPatterns].
func (s RedisWriter) ReadPatterns(ctx context.Context, field string) (string, error) {
	text, err := s.do(ctx, "HGET", PatternsKey(s.Quorum), field).ToString()
	if rueidis.IsRedisNil(err) {
		return "", nil
	}
	return text, err
}

// SwapPatterns implements [StoredPatterns].
func (s RedisWriter) SwapPatterns(ctx context.Context, guard, field, old, text string) (string, error) {
	return s.do(ctx, "EVAL", patternsScript, "2", PatternsKey(s.Quorum), guard, field, old, text, PatternsIndex).ToString()
}
