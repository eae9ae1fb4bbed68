package replica

import (
	"context"
	"errors"
	"fmt"
	"redlock-proxy/redlock/masters/internal/stamp"
	"time"
)

// IO is the I/O that recovery does on one incarnation of a master. The simulation has
// a second implementation. TTLs are in milliseconds.
type IO interface {
	Notes

	// Open returns a scanner, which stops working when ctx ends.
	Open(ctx context.Context) (Scanner, error)
	// Vouch returns an error if what was read so far does not count.
	Vouch() error
	// Size is DBSIZE.
	Size(ctx context.Context) (int64, error)

	SetMarker(ctx context.Context, key string, ttl int64) error
	ExtendMarker(ctx context.Context, key string, ttl int64) (exists bool, err error)
	ReadHorizon() error
	RaiseHorizon(ctx context.Context, ttl int64) error
	// FenceFloor returns an upper bound of the fencing tokens that the master has issued.
	FenceFloor(ctx context.Context) (int64, error)
	// SetFenceFloor makes the master's new fencing tokens exceed floor. It never lowers the floor.
	SetFenceFloor(ctx context.Context, floor int64) error

	// TakeLease sets g.Marker as the master's lease, unless another attempt has renewed its own
	// within idle: then it returns ErrLeased. In both cases it returns that attempt's progress.
	TakeLease(ctx context.Context, g Guard, idle time.Duration) (Progress, error)
	// RenewLease and ReleaseLease return ErrUnmarked if the marker is not the lease.
	RenewLease(ctx context.Context, marker string, p Progress) error
	ReleaseLease(ctx context.Context, marker string) error

	// Store copies keys to the master and returns those where it holds something else.
	Store(ctx context.Context, g Guard, mode CopyMode, keys []Merged) (conflicts []string, err error)
	// DropLocks deletes these grants, frozen or not.
	DropLocks(ctx context.Context, g Guard, locks []Merged) error
	// DropValues deletes these register values.
	DropValues(ctx context.Context, g Guard, values []Merged) error
	// Replace is Store, but overwrites conflicts on any master.
	Replace(ctx context.Context, g Guard, keys []Merged) error

	// Shift runs one page of shift.lua. It returns 0 until the pass is complete.
	Shift(ctx context.Context, need Shift) (added time.Duration, err error)
	// Offsets returns the stored clock offsets and the stamp.
	Offsets(ctx context.Context) (string, stamp.Stamp, error)
	// StoreOffsets runs offsets.lua, and returns the new stamp if there is one.
	StoreOffsets(ctx context.Context, text string, first stamp.Stamp) (stamp.Stamp, error)
}

// Reader reads one master.
type Reader interface {
	// Names gives take the names of the keys that match, a page at a time and some
	// perhaps twice, without those of the proxies.
	Names(f KeyFilter, take func(page []string) error) error
	// Copies gives take what the master holds at each of these keys, in their order
	// and a batch at a time, with as many bytes of each value as are wanted.
	Copies(keys []string, bytes int, take func(batch []Copy)) error
	// Numbers returns the fencing token of each of a batch of locks, 0 for none.
	Numbers(locks []Copy) ([]int64, error)
}

// Scanner reads keys without delaying locks. Its methods, except Numbers, may be called concurrently.
type Scanner interface {
	Reader
	// NextPage continues a scan of all client keys that its callers share.
	NextPage() (names []string, more bool, err error)
	// Batch reads a non-empty prefix of keys in one round trip, with at most so many bytes of each value.
	Batch(keys []string, bytes int) ([]Copy, error)
	// Reread is batch with whole values, given what other masters hold at each key, if anything.
	Reread(keys []string, expected []Merged) ([]Copy, error)
	// Changed reduces string locks, in place, to those that the master may no longer hold.
	// It is several times cheaper than reading them again.
	Changed(locks []Merged) ([]Merged, error)
	Release()
}

// ErrMoved says that a connection or a vote changed while it was needed.
var ErrMoved = errors.New("a connection was lost during the resync")

// MarkerLife is how long a marker lives, in milliseconds, unless it is extended.
const MarkerLife = 600_000

// Incarnation is a master on one verified connection.
type Incarnation interface {
	Name() string
	IO() IO
}

// Blame adds the master's address to an error.
func Blame(m Incarnation, err error) error { return fmt.Errorf("%w (at %s)", err, m.Name()) }

// Visit calls read with an open scanner.
func Visit(ctx context.Context, m Incarnation, read func(Reader) error) error {
	s, err := m.IO().Open(ctx)
	if err != nil {
		return err
	}
	defer s.Release()
	return read(s)
}

// WithScanners calls read with an open scanner for each master.
func WithScanners[M Incarnation](ctx context.Context, all []M, read func([]Scanner) error) error {
	scanners := make([]Scanner, len(all))
	for i, m := range all {
		s, err := m.IO().Open(ctx)
		if err != nil {
			return Blame(m, err)
		}
		defer s.Release()
		scanners[i] = s
	}
	return read(scanners)
}

// VouchAll returns an error unless everything read from the masters so far counts.
func VouchAll[M Incarnation](all []M) error {
	for _, m := range all {
		if err := m.IO().Vouch(); err != nil {
			return Blame(m, err)
		}
	}
	return nil
}
