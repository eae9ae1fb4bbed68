package masters

import (
	_ "embed"
	"math"
)

//go:embed sample.lua
var sampleScript string

// census removes companion keys from a master's key counts. It uses a sample, so its results
// are estimates if a large database mixes keys with and without a companion.
type census struct {
	untagged float64 // share of the client keys without a companion, in the last sample
	total    int64   // the master's expired_keys at that time
	expired  float64 // of them, client keys
}

// update takes the reply of sampleScript and a master's counts, and returns those of clients.
func (c *census) update(sample []int64, keys, expired int64) (clientKeys, clientExpired int64) {
	if len(sample) == 2 && sample[0] > 0 {
		c.untagged = 1 - float64(sample[1])/float64(sample[0])
	}
	if expired < c.total { // the master has restarted
		c.total, c.expired = 0, 0
	}
	perKey := 2 - c.untagged
	c.expired += float64(expired-c.total) / perKey
	c.total = expired
	return int64(math.Round(float64(keys) / perKey)), int64(math.Round(c.expired))
}
