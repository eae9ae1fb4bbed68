package masters

import (
	_ "embed"
	"math"
	"sync/atomic"
)

//go:embed sample.lua
var sampleScript string

// sample is the reply of sampleScript. It is zero if the script has not run.
type sample struct {
	seen     int64 // keys of any kind
	clients  int64
	tagged   int64 // client keys with a companion
	traces   int64 // keys of traces
	expiring int64 // those of them that expire after the last sample's through, and up to this one's
	through  int64 // milliseconds on the master's clock
	complete bool  // it has seen every key
}

func parseSample(reply []int64) sample {
	if len(reply) != 7 {
		return sample{}
	}
	return sample{reply[0], reply[1], reply[2], reply[3], reply[4], reply[5], reply[6] == 1}
}

// census removes companion keys and traces from a master's key counts. It uses a sample, so its
// results are estimates in a large database that has traces, or keys without a companion.
type census struct {
	untagged float64 // share of the client keys without a companion, in the last sample
	through  int64   // see [sample]
	unseen   bool    // the last sample was incomplete, so client keys may exist although it found none

	// The master counts the expired keys of all databases together, so only database 0 uses these.
	started  bool
	total    int64        // the master's expired_keys at the last inspection
	expired  float64      // client keys that have expired since the first one
	expiring atomic.Int64 // traces that will appear in expired_keys
}

// countKeys returns the number of client keys in a database of so many keys, of which own are
// bookkeeping. It adds the traces that are about to expire to root, the census of database 0.
func (c *census) countKeys(s sample, keys, own int64, root *census) int64 {
	if s.clients > 0 {
		c.untagged = 1 - float64(s.tagged)/float64(s.clients)
	}
	scale := 1.0 // from the sample to the database
	if c.unseen = s.seen > 0 && !s.complete; c.unseen {
		scale = float64(keys) / float64(s.seen)
	}
	if s.through > c.through {
		root.expiring.Add(int64(math.Round(float64(s.expiring) * scale)))
	}
	if s.through != 0 {
		c.through = s.through
	}
	if s.complete || s.traces > 0 && s.clients == 0 {
		return s.clients
	}
	others := float64(keys-own) - float64(s.traces)*scale
	return max(int64(math.Round(others/c.keysPerLock())), s.clients)
}

func (c *census) keysPerLock() float64 { return 2 - c.untagged }

// countExpired takes a master's expired_keys, and returns the client keys among them. It starts at 0,
// because the share of traces in the master's past is unknown.
func (c *census) countExpired(total int64) int64 {
	switch {
	case !c.started:
		c.started, c.total = true, total
	case total < c.total: // the master has restarted
		c.total, c.expired = 0, 0
		c.expiring.Store(0)
	}
	traces := min(total-c.total, c.expiring.Load())
	c.expiring.Add(-traces)
	c.expired += float64(total-c.total-traces) / c.keysPerLock()
	c.total = total
	return int64(math.Round(c.expired))
}
