package masters

import (
	"context"
	_ "embed"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/membership"
)

// masterIO is the I/O that recovery does on one incarnation of a master. The simulation has
// a second implementation. TTLs are in milliseconds.
type masterIO interface {
	// open returns a scanner, which stops working when ctx ends.
	open(ctx context.Context) (scanner, error)
	// vouch returns an error if what was read so far does not count.
	vouch() error
	// size is DBSIZE.
	size(ctx context.Context) (int64, error)

	setMarker(ctx context.Context, key string, ttl int64) error
	extendMarker(ctx context.Context, key string, ttl int64) (exists bool, err error)
	readHorizon() error
	raiseHorizon(ctx context.Context, ttl int64) error
	// fenceFloor returns an upper bound of the fencing tokens that the master has issued.
	fenceFloor(ctx context.Context) (int64, error)
	setFenceFloor(ctx context.Context, floor int64) error

	// store copies keys to the master and returns those where it holds something else.
	// Unless the mode is keepExisting, it returns errAdmitted if there is a membership record.
	store(ctx context.Context, mode copyMode, keys []found) (conflicts []string, err error)
	// dropLocks deletes these grants. It returns errAdmitted if there is a membership record.
	dropLocks(ctx context.Context, locks []found) error
	// dropValues deletes these register values. It returns errAdmitted if the membership
	// record is not the given one.
	dropValues(ctx context.Context, record string, values []found) error
	// replace is store, but overwrites conflicts. It checks the record as dropValues does.
	replace(ctx context.Context, record string, keys []found) error

	// shift runs one page of shift.lua. It returns 0 until the pass is complete.
	shift(ctx context.Context, need shift) (added time.Duration, err error)
	storeOffsets(ctx context.Context, text string) error
}

// scanner reads keys without delaying locks. Its methods, except numbers, may be called concurrently.
type scanner interface {
	reader
	// nextPage continues a scan of all client keys that its callers share.
	nextPage() (names []string, more bool, err error)
	// batch reads a non-empty prefix of keys in one round trip, with at most so many bytes of each value.
	batch(keys []string, bytes int) ([]copied, error)
	// reread is batch with whole values, given what other masters hold at each key, if anything.
	reread(keys []string, expected []found) ([]copied, error)
	// changed reduces string locks, in place, to those that the master may no longer hold.
	// It is several times cheaper than reading them again.
	changed(locks []found) ([]found, error)
	close()
}

// copyMode is the first argument of copy.lua and records.lua.
type copyMode string

const (
	keepExisting copyMode = ""      // the master has a membership record
	fillEmpty    copyMode = "bare"  // it has none
	overwrite    copyMode = "again" // it has none, and a conflicting lock is replaced
)

var (
	//go:embed copy.lua
	copyScript string
	//go:embed records.lua
	recordsScript string
	//go:embed drop.lua
	dropScript string
	//go:embed stale.lua
	staleScript string
)

// errAdmitted says that another proxy has restored the master meanwhile.
var errAdmitted = errors.New("the master was admitted during the resync")

// serverIO is the masterIO of a real server.
type serverIO struct{ *peer }

func (s serverIO) do(ctx context.Context, command ...string) rueidis.RedisResult {
	return s.conn.client.Do(ctx, s.conn.client.B().Arbitrary(command...).Build())
}

func (s serverIO) open(ctx context.Context) (scanner, error) {
	return s.u.openScanner(ctx, s.conn.facts.id.Run)
}

func (s serverIO) size(ctx context.Context) (int64, error) { return s.do(ctx, "DBSIZE").AsInt64() }

func (s serverIO) setMarker(ctx context.Context, key string, ttl int64) error {
	return s.do(ctx, "SET", key, "", "PX", strconv.FormatInt(ttl, 10)).Error()
}

func (s serverIO) extendMarker(ctx context.Context, key string, ttl int64) (bool, error) {
	return s.do(ctx, "PEXPIRE", key, strconv.FormatInt(ttl, 10)).AsBool()
}

func (s serverIO) readHorizon() error { return s.u.readHorizon(s.conn) }

func (s serverIO) raiseHorizon(ctx context.Context, ttl int64) error {
	return s.do(ctx, raiseCommand(s.u.config.Name, ttl)...).Error()
}

func (s serverIO) fenceFloor(ctx context.Context) (floor int64, err error) {
	keys := fenceKeys(s.u.config.Name, nil)
	issued, err := s.conn.client.Do(ctx, s.conn.client.B().Mget().Key(keys[1], keys[2]).Build()).ToArray()
	for _, v := range issued {
		if n, err := v.AsInt64(); err == nil {
			floor = max(floor, n)
		}
	}
	return floor, err
}

func (s serverIO) setFenceFloor(ctx context.Context, floor int64) error {
	return s.do(ctx, "SET", fenceKeys(s.u.config.Name, nil)[2], strconv.FormatInt(floor, 10)).Error()
}

func (s serverIO) store(ctx context.Context, mode copyMode, keys []found) (conflicts []string, err error) {
	left := keys
	if mode == fillEmpty {
		if left, err = s.fill(ctx, keys); err != nil {
			return nil, err
		}
	}
	locks, err := s.each(ctx, withGrants(s.u.config.Name, copyScript), string(mode), left, appendLock)
	if err != nil {
		return nil, err
	}
	records, err := s.each(ctx, withGrants(s.u.config.Name, recordsScript), string(mode), keys, s.appendRecord)
	return append(locks, records...), err
}

func (s serverIO) dropLocks(ctx context.Context, locks []found) error {
	_, err := s.each(ctx, withGrants(s.u.config.Name, frozenHelpers+dropScript), "", locks, appendLock)
	return err
}

func (s serverIO) dropValues(ctx context.Context, record string, values []found) error {
	_, err := s.each(ctx, staleScript, record, values, func(args []string, f *found) []string {
		return append(args, f.record.Accepted.String())
	})
	return err
}

// appendLock appends the script arguments of a string lock, and nothing for a register record.
func appendLock(args []string, f *found) []string {
	if f.record != nil {
		return args
	}
	return append(args, f.value, strconv.FormatInt(min(f.ttl, redlock.MaxTTL), 10), f.tag.String())
}

// appendRecord appends the script arguments of a register record, and nothing for a string lock.
func (s serverIO) appendRecord(args []string, f *found) []string {
	r := f.record
	if r == nil {
		return args
	}
	age := s.u.clock.Now().Microseconds() - r.Born
	args = append(args, r.Promised.String(), r.Accepted.String(), strconv.FormatInt(age, 10), string(r.Value), strconv.FormatInt(min(f.ttl, redlock.Forever), 10))
	freeze := ""
	if f.owned {
		freeze = "owned"
	} else if f.freezes {
		freeze = "frozen"
	}
	return append(args, freeze, f.value, strconv.FormatInt(min(f.lockTTL, redlock.MaxTTL), 10), f.tag.String())
}

// each runs a script in batches on the keys for which appendArgs appends anything.
// It returns the keys whose indexes the script replies with.
func (s serverIO) each(ctx context.Context, script, first string, keys []found, appendArgs func([]string, *found) []string) (replied []string, err error) {
	names, args, size := []string{membership.RecordKey(s.u.config.Name)}, []string{first}, 0
	for i := range keys {
		before := len(args)
		if args = appendArgs(args, &keys[i]); len(args) > before {
			names = append(names, keys[i].key)
			size += len(keys[i].key) + sizeOf(args[before:])
		}
		if len(names) > readBatch || size > readBytes || len(names) > 1 && i == len(keys)-1 {
			some, err := s.eval(ctx, script, names, args)
			if err != nil {
				return nil, err
			}
			replied = append(replied, some...)
			names, args, size = names[:1], args[:1], 0
		}
	}
	return replied, nil
}

// eval runs one batch of each.
func (s serverIO) eval(ctx context.Context, script string, names, args []string) (replied []string, err error) {
	indexes, err := s.conn.client.Do(ctx, s.script(script, names, args)).AsIntSlice()
	if err != nil && strings.HasPrefix(err.Error(), "ADMITTED") {
		return nil, errAdmitted
	}
	for _, i := range indexes {
		if i < 1 || i >= int64(len(names)) {
			return nil, dial.ErrOutOfStep
		}
		replied = append(replied, names[i])
	}
	return replied, err
}
