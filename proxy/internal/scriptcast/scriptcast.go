// Package scriptcast sends loaded scripts to the other proxies of a quorum. Behind a load
// balancer, a client's SCRIPT LOAD and its next EVALSHA can reach different proxies.
//
// Delivery is best effort: a proxy that misses a script answers NOSCRIPT, as a restarted
// Redis does. Nothing is stored on the masters.
package scriptcast

import (
	"bytes"
	"crypto/rand"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/proxy/internal/inquiry"
	"redlock-proxy/redlock/pubsub"
)

// These limits keep scripts from crowding out other messages on the masters.
const (
	MaxScript   = 128 << 10 // bytes; a longer script stays on the proxy that loaded it
	maxInFlight = 64
)

const channel = "redlock-proxy:scripts"

// everyone is the number of answers to wait for while no proxy is known to be silent.
const everyone = math.MaxInt64

// message carries a script, or confirms one.
type message struct {
	ID   string
	From string // identifies the sender of a script; empty in a confirmation
	Text []byte
}

func (m message) Header() (id string, isQuestion bool) { return m.ID, m.From != "" }

// Caster is safe for concurrent use.
type Caster struct {
	id       string
	channel  *inquiry.Channel[message]
	patience time.Duration
	inFlight chan struct{}
	awaited  atomic.Int64 // everyone, or how many proxies confirmed the last script
}

// New calls load for each script that another proxy sends, until the bus is closed.
func New(bus *pubsub.Bus, patience time.Duration, load func(text []byte)) *Caster {
	c := &Caster{id: rand.Text(), patience: patience, inFlight: make(chan struct{}, maxInFlight)}
	c.awaited.Store(everyone)
	c.channel = inquiry.Open(bus, channel, func(m message) message {
		if m.From != c.id && len(m.Text) <= MaxScript { // its own script may return after a SCRIPT FLUSH
			load(m.Text)
		}
		return message{ID: m.ID}
	})
	return c
}

// Send returns when the other proxies have the script, or when its patience ends. A hung proxy
// stays subscribed, so after a timeout Send waits only for as many proxies as answered then.
func (c *Caster) Send(text []byte) {
	if len(text) > MaxScript {
		return
	}
	awaited, late := c.awaited.Load(), time.After(c.patience)
	if !c.admit(awaited, late) {
		return
	}
	enough := make(chan struct{})
	go c.ask(bytes.Clone(text), awaited, sync.OnceFunc(func() { close(enough) }))
	select {
	case <-enough:
	case <-late:
	}
}

// admit waits for room, unless a silent proxy is what keeps earlier scripts in flight.
func (c *Caster) admit(awaited int64, late <-chan time.Time) bool {
	select {
	case c.inFlight <- struct{}{}:
		return true
	default:
		if awaited != everyone {
			return false
		}
	}
	select {
	case c.inFlight <- struct{}{}:
		return true
	case <-late:
		return false
	}
}

// ask calls enough after the awaited answers, but listens on to notice a proxy that has recovered.
func (c *Caster) ask(text []byte, awaited int64, enough func()) {
	defer enough()
	defer func() { <-c.inFlight }()
	if awaited == 0 {
		enough()
	}
	var answers int64
	complete, _ := c.channel.AskEach(message{ID: rand.Text(), From: c.id, Text: text}, c.patience, func(message) {
		if answers++; answers == awaited {
			enough()
		}
	})
	if complete {
		answers = everyone
	}
	c.awaited.Store(answers)
}
