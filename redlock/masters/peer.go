package masters

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/redis/rueidis"
)

// errMoved says that a connection or a vote changed while it was needed.
var errMoved = errors.New("a connection was lost during the resync")

// peer is a master over the connection of one generation.
type peer struct {
	u    *upstream
	conn *masterConn
}

func (p *peer) io() masterIO {
	if p.u.simulated != nil {
		return p.u.simulated(*p)
	}
	return serverIO{p}
}

// steady reports whether the connection is still the same one.
func (p *peer) steady() bool {
	p.u.mu.Lock()
	defer p.u.mu.Unlock()
	return p.u.conn == p.conn
}

// bare reports whether the master has no membership record.
func (p *peer) bare() bool {
	p.u.mu.Lock()
	defer p.u.mu.Unlock()
	return p.u.raw == nil
}

// keys estimates how many client keys the master holds.
func (p *peer) keys() int64 {
	p.u.mu.Lock()
	defer p.u.mu.Unlock()
	return p.u.keys
}

// blame adds the master's address to an error, if there is one.
func (p *peer) blame(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w (at %s)", err, p.u.Name())
}

func (p *peer) script(text string, keys, args []string) rueidis.Completed {
	return p.conn.client.B().Arbitrary("EVAL", text, strconv.Itoa(len(keys))).Args(keys...).Args(args...).Build()
}

// withScanners calls read with an open scanner for each peer.
func withScanners(ctx context.Context, peers []peer, read func([]scanner) error) error {
	scanners := make([]scanner, len(peers))
	for i := range peers {
		s, err := peers[i].io().open(ctx)
		if err != nil {
			return peers[i].blame(err)
		}
		defer s.close()
		scanners[i] = s
	}
	return read(scanners)
}

// vouchAll returns an error unless everything read from the peers so far counts.
func vouchAll(peers []peer) error {
	for i := range peers {
		if err := peers[i].io().vouch(); err != nil {
			return peers[i].blame(err)
		}
	}
	return nil
}
