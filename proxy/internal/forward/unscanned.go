package forward

import (
	"slices"
	"time"

	"redlock-proxy/internal/fault"
)

const (
	// askTimeout is how long an acquire waits for the data backend to say whether it has the key.
	askTimeout = 500 * time.Millisecond
	// askAhead is for how many later commands of a pipeline one question covers the keys.
	askAhead = 1000
)

var errUnasked = fault.New(fault.Backend, "LOADING redlock-proxy: the data backend may hold this lock, and does not answer; "+
	"acquires need it until the proxy has scanned it once. See REDLOCK STATUS")

// backendAnswers is what the data backend has said about the keys of the present batch of commands. They share one
// round trip and one timeout, or a renewal would wait behind each acquire.
type backendAnswers struct {
	db     int
	exists map[string]bool
	failed bool
}

// EndBatch forgets what holds for only one batch of commands.
func (c *Conn) EndBatch() { c.answers = nil }

// askBackend returns those of some keys that the data backend has, or may have, and the error for their acquire.
func (c *Conn) askBackend(keys []string, isUnscanned func([]byte) bool) (held []string, refusal *fault.Error) {
	if !c.answers.cover(c.client.DB, keys) {
		c.pipe.Commit()
		asked := slices.Concat(keys, c.followingLocks(isUnscanned))
		exists, err := c.cfg.Redis.Exists(c.cfg.Context, c.client.ID(), c.client.DB, asked, askTimeout)
		c.answers = &backendAnswers{db: c.client.DB, exists: exists, failed: err != nil}
	}
	if c.answers.failed {
		return keys, errUnasked
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !c.answers.exists[key] }), errHeldOnBackend
}

// cover reports whether a question about some keys would be a repetition. A nil a covers none.
func (a *backendAnswers) cover(db int, keys []string) bool {
	if a == nil {
		return false
	}
	isNew := func(key string) bool { _, asked := a.exists[key]; return !asked }
	return a.failed || a.db == db && !slices.ContainsFunc(keys, isNew)
}

// followingLocks returns the unscanned lock keys that the next commands of the batch name.
func (c *Conn) followingLocks(isUnscanned func([]byte) bool) (keys []string) {
	following := c.owner.Following()
	for _, cmd := range following[:min(len(following), askAhead)] {
		keys = append(keys, c.cfg.Redis.LocksOf(cmd.Args)...)
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !isUnscanned([]byte(key)) })
}
