package replica

import (
	"context"
	_ "embed"
	"errors"
	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/membership"
	"strconv"
	"strings"
	"time"
)

// LeaseLife is the TTL of a resync's lease and marker, in milliseconds. It is much longer than
// the idle time that allows a takeover, so an attempt without rivals survives a stall.
const LeaseLife = 60_000

// releaseTimeout bounds [IO.ReleaseLease], which also runs while the proxy stops.
const releaseTimeout = 250 * time.Millisecond

// ErrLeased is returned by [IO.TakeLease] while another attempt holds the lease.
var ErrLeased = errors.New("another proxy is resynchronizing the master")

// LeaseKey names the marker of the attempt that is resynchronizing a master.
func LeaseKey(quorum string) string { return membership.OwnKey(quorum, "resync") }

// Progress is what the holder of a lease tells the proxies that wait. It is the marker's value.
type Progress struct {
	Pages int64  // of names, scanned so far
	Note  string // for operators; may be empty
}

func (p Progress) String() string { return strconv.FormatInt(p.Pages, 10) + " " + p.Note }

// ParseProgress reverses [Progress.String]. Other text counts as no pages.
func ParseProgress(text string) (p Progress) {
	pages, note, _ := strings.Cut(text, " ")
	p.Pages, _ = strconv.ParseInt(pages, 10, 64)
	p.Note = note
	return p
}

var (
	//go:embed lease_take.lua
	takeLeaseScript string
	//go:embed lease_renew.lua
	renewLeaseScript string
)

func (s RedisWriter) TakeLease(ctx context.Context, g Guard, idle time.Duration) (Progress, error) {
	keys, args := []string{LeaseKey(s.Quorum), g.Marker}, []string{strconv.Itoa(LeaseLife), strconv.FormatInt(idle.Milliseconds(), 10)}
	reply, err := s.guarded(ctx, Guard{Record: g.Record}, takeLeaseScript, keys, args).ToArray()
	if err != nil {
		return Progress{}, refusal(err)
	}
	if len(reply) != 2 || !reply[0].IsInt64() || !reply[1].IsString() {
		return Progress{}, dial.ErrOutOfStep
	}
	text, _ := reply[1].ToString()
	if taken, _ := reply[0].AsBool(); !taken {
		err = ErrLeased
	}
	return ParseProgress(text), err
}

func (s RedisWriter) RenewLease(ctx context.Context, marker string, p Progress) error {
	return s.expireLease(ctx, marker, LeaseLife, p)
}

func (s RedisWriter) ReleaseLease(ctx context.Context, marker string) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	return s.expireLease(ctx, marker, 0, Progress{})
}

func (s RedisWriter) expireLease(ctx context.Context, marker string, ttl int, p Progress) error {
	held, err := s.do(ctx, "EVAL", renewLeaseScript, "2", LeaseKey(s.Quorum), marker, strconv.Itoa(ttl), p.String()).AsBool()
	if err == nil && !held {
		return ErrUnmarked
	}
	return err
}
