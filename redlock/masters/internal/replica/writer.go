package replica

import (
	"context"
	_ "embed"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
	"strconv"
	"strings"

	"github.com/redis/rueidis"
)

// CopyMode is the first argument of copy.lua and records.lua.
type CopyMode string

const (
	KeepExisting CopyMode = ""      // the master has a membership record
	FillEmpty    CopyMode = "bare"  // it has none
	Overwrite    CopyMode = "again" // it has none, and a conflicting lock is replaced
)

var (
	//go:embed copy.lua
	copyScript string
	//go:embed records.lua
	RecordsScript string
	//go:embed drop.lua
	dropScript string
	//go:embed stale.lua
	staleScript string
)

// RedisWriter changes the keys of a real server.
type RedisWriter struct {
	Client rueidis.Client
	Quorum string
	Clock  redlock.Clock
}

func (s RedisWriter) do(ctx context.Context, command ...string) rueidis.RedisResult {
	return s.Client.Do(ctx, s.Client.B().Arbitrary(command...).Build())
}

func (s RedisWriter) Size(ctx context.Context) (int64, error) { return s.do(ctx, "DBSIZE").AsInt64() }

func (s RedisWriter) SetMarker(ctx context.Context, key string, ttl int64) error {
	return s.do(ctx, "SET", key, "", "PX", strconv.FormatInt(ttl, 10)).Error()
}

func (s RedisWriter) ExtendMarker(ctx context.Context, key string, ttl int64) (bool, error) {
	return s.do(ctx, "PEXPIRE", key, strconv.FormatInt(ttl, 10)).AsBool()
}

func (s RedisWriter) RaiseHorizon(ctx context.Context, ttl int64) error {
	return s.do(ctx, codec.RaiseCommand(s.Quorum, ttl)...).Error()
}

func (s RedisWriter) FenceFloor(ctx context.Context) (floor int64, err error) {
	keys := codec.FenceKeys(s.Quorum, nil)
	issued, err := s.Client.Do(ctx, s.Client.B().Mget().Key(keys[1], keys[2]).Build()).ToArray()
	for _, v := range issued {
		if n, err := v.AsInt64(); err == nil {
			floor = max(floor, n)
		}
	}
	return floor, err
}

func (s RedisWriter) SetFenceFloor(ctx context.Context, floor int64) error {
	return s.do(ctx, "SET", codec.FenceKeys(s.Quorum, nil)[2], strconv.FormatInt(floor, 10)).Error()
}

func (s RedisWriter) Store(ctx context.Context, mode CopyMode, keys []Merged) (conflicts []string, err error) {
	left := keys
	if mode == FillEmpty {
		if left, err = s.fill(ctx, keys); err != nil {
			return nil, err
		}
	}
	locks, err := s.each(ctx, codec.WithGrants(s.Quorum, copyScript), string(mode), left, appendLock)
	if err != nil {
		return nil, err
	}
	records, err := s.each(ctx, codec.WithGrants(s.Quorum, RecordsScript), string(mode), keys, s.AppendRecord)
	return append(locks, records...), err
}

func (s RedisWriter) DropLocks(ctx context.Context, locks []Merged) error {
	_, err := s.each(ctx, codec.WithGrants(s.Quorum, codec.FrozenHelpers+dropScript), "", locks, appendLock)
	return err
}

func (s RedisWriter) DropValues(ctx context.Context, record string, values []Merged) error {
	_, err := s.each(ctx, staleScript, record, values, func(args []string, f *Merged) []string {
		return append(args, f.Record.Accepted.String())
	})
	return err
}

// appendLock appends the script arguments of a string lock, and nothing for a register record.
func appendLock(args []string, f *Merged) []string {
	if f.Record != nil {
		return args
	}
	return append(args, f.Value, strconv.FormatInt(min(f.TTL, redlock.MaxTTL), 10), f.Tag.String())
}

// AppendRecord appends the script arguments of a register record, and nothing for a string lock.
func (s RedisWriter) AppendRecord(args []string, f *Merged) []string {
	r := f.Record
	if r == nil {
		return args
	}
	age := s.Clock.Now().Microseconds() - r.Born
	args = append(args, r.Promised.String(), r.Accepted.String(), strconv.FormatInt(age, 10), string(r.Value), strconv.FormatInt(min(f.TTL, redlock.Forever), 10))
	freeze := ""
	if f.Owned {
		freeze = "owned"
	} else if f.Freezes {
		freeze = "frozen"
	}
	return append(args, freeze, f.Value, strconv.FormatInt(min(f.LockTTL, redlock.MaxTTL), 10), f.Tag.String())
}

// each runs a script in batches on the keys for which appendArgs appends anything.
// It returns the keys whose indexes the script replies with.
func (s RedisWriter) each(ctx context.Context, script, first string, keys []Merged, appendArgs func([]string, *Merged) []string) (replied []string, err error) {
	names, args, size := []string{membership.RecordKey(s.Quorum)}, []string{first}, 0
	for i := range keys {
		before := len(args)
		if args = appendArgs(args, &keys[i]); len(args) > before {
			names = append(names, keys[i].Key)
			size += len(keys[i].Key) + SizeOf(args[before:])
		}
		if len(names) > ReadBatch || size > ReadBytes || len(names) > 1 && i == len(keys)-1 {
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
func (s RedisWriter) eval(ctx context.Context, script string, names, args []string) (replied []string, err error) {
	indexes, err := s.Client.Do(ctx, s.Client.B().Arbitrary("EVAL", script, strconv.Itoa(len(names))).Args(names...).Args(args...).Build()).AsIntSlice()
	if err != nil && strings.HasPrefix(err.Error(), "ADMITTED") {
		return nil, ErrAdmitted
	}
	for _, i := range indexes {
		if i < 1 || i >= int64(len(names)) {
			return nil, dial.ErrOutOfStep
		}
		replied = append(replied, names[i])
	}
	return replied, err
}

//go:embed replace.lua
var replacePrelude string

func (s RedisWriter) Replace(ctx context.Context, record string, keys []Merged) error {
	if _, err := s.each(ctx, codec.WithGrants(s.Quorum, "local merges = false\n"+replacePrelude+copyScript), record, keys, appendLock); err != nil {
		return err
	}
	_, err := s.each(ctx, codec.WithGrants(s.Quorum, "local merges = true\n"+replacePrelude+RecordsScript), record, keys, s.AppendRecord)
	return err
}

func (s RedisWriter) StoreOffsets(ctx context.Context, text string) error {
	name := s.Quorum
	return s.do(ctx, "EVAL", offsetsScript, "2", membership.RecordKey(name), codec.OffsetsKey(name), text).Error()
}

//go:embed offsets.lua
var offsetsScript string
