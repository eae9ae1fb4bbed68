package status

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"sync"

	"redlock-proxy/internal/grants"
	"redlock-proxy/internal/lockrun"
)

// masker is the key of the hash that status shows instead of a token. Whoever sees a token can release
// its lock, and an unkeyed hash would let anyone try short tokens against it.
type masker string

// masker returns the quorum's ID, which all its proxies have read from the masters and no client can
// read. Until a proxy has read it, it uses a key of its own.
func (j *Journal) masker() masker {
	return masker(cmp.Or(j.cfg.Locks.Quorums()[0].Voters().QuorumID(), j.ownKey))
}

// mask returns eight hexadecimal digits.
func (m masker) mask(token []byte) string {
	h := hmac.New(sha256.New, []byte(m))
	h.Write(token)
	return hex.EncodeToString(h.Sum(nil)[:4])
}

// shownToken is what status may show of a token.
type shownToken struct {
	mask   string
	runner string // see [lockrun.Runner]
}

// tokens collects the tokens of one survey.
type tokens struct {
	masker masker

	mu     sync.Mutex // guards byMark
	byMark map[uint64]shownToken
}

func (j *Journal) newTokens() *tokens {
	return &tokens{masker: j.masker(), byMark: make(map[uint64]shownToken)}
}

// mark is the callback of [Locks.Survey].
func (t *tokens) mark(token []byte) uint64 {
	mark := grants.Hash(token)
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, seen := t.byMark[mark]; !seen {
		t.byMark[mark] = shownToken{t.masker.mask(token), lockrun.Runner(token)}
	}
	return mark
}

// collected returns a copy, because the read of a slow master can outlast the survey.
func (t *tokens) collected() map[uint64]shownToken {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.byMark)
}
