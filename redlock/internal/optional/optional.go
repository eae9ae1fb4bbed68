// Package optional declares methods that a redlock.Master may have. That interface is released
// and cannot grow. The quorum looks for these methods, and package masters checks that it has them.
package optional

import "time"

// Distant is a master that measures its round trip.
type Distant interface {
	// RoundTrip returns the network delay, and whether a vote can be expected after it.
	RoundTrip() (d time.Duration, responsive bool)
}

// Opener is a master that knows when a connection is about to be ready.
type Opener interface {
	// Opening reports whether the master is being connected or verified, and not known to be down.
	Opening() bool
}

// Starter is a master that needs time before its first vote.
type Starter interface {
	// Starting reports whether nothing but connecting and bootstrap keeps the master from voting.
	Starting() bool
}

// Connector is a master that can be connected although it has no vote.
type Connector interface {
	Connected() bool
}

// Supervised is a master that notices when its answers stop.
type Supervised interface {
	// Silence returns for how long the running proxy has waited without any answer, or
	// absence.Disconnected.
	Silence() time.Duration
}
