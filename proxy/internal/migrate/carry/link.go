package carry

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/keyname"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/movable"
)

//go:embed step.lua
var steps string

var script = movable.Functions + steps

const (
	maxLinks  = 256
	leaseWait = 3 * time.Second
	lateReply = "LATE the lease has ended" // also in step.lua
)

var errNoLease = fault.New(fault.NoQuorum, "no majority of the masters confirms the migration phase")

// link is a connection to each side, for one attempt at a time.
type link struct {
	t                *Transfer
	db               int
	backend, masters *data.Conn
	source, target   *data.Conn
	end              atomic.Pointer[time.Time] // of the attempt
}

// attempt calls f with a link that closes after attemptTime.
func (t *Transfer) attempt(db int, f func(*link) error) error {
	t.busy <- struct{}{}
	defer func() { <-t.busy }()
	l, err := t.takeLink(db)
	if err == nil {
		l.end.Store(new(time.Now().Add(attemptTime)))
		timeout := time.AfterFunc(attemptTime, l.close)
		if err = f(l); timeout.Stop() && err == nil {
			t.state.Lock()
			defer t.state.Unlock()
			t.idle[db] = append(t.idle[db], l)
			return nil
		}
		l.close()
	}
	return cmp.Or(context.Cause(t.ctx), err)
}

func (t *Transfer) takeLink(db int) (l *link, err error) {
	if l = t.idleLink(db); l != nil {
		return l, nil
	}
	l = &link{t: t, db: db}
	if l.backend, err = t.cfg.Backend.Connect(t.ctx, db, 2); err != nil {
		return nil, err
	}
	if l.masters, err = data.Over(t.ctx, t.cfg.DialMasters(l.guard), db, 2); err != nil {
		l.backend.Close()
		return nil, err
	}
	if l.source, l.target = l.masters, l.backend; t.toMasters {
		l.source, l.target = l.backend, l.masters
	}
	return l, nil
}

func (t *Transfer) idleLink(db int) *link {
	t.state.Lock()
	defer t.state.Unlock()
	for n := len(t.idle[db]) - 1; n >= 0; n-- {
		l := t.idle[db][n]
		if t.idle[db] = t.idle[db][:n]; !l.backend.Lost() && !l.masters.Lost() {
			return l
		}
		l.close()
	}
	return nil
}

func (l *link) close() {
	l.backend.Close()
	l.masters.Close()
}

// sourceName tells step.lua on which side it reads a key.
func (l *link) sourceName() string {
	if l.t.toMasters {
		return "backend"
	}
	return "masters"
}

// left is how long a write or a delete may still take effect.
func (l *link) left() time.Duration {
	return min(l.t.leases.Left(l.t.phase), time.Until(*l.end.Load()))
}

// guard checks the lease when this proxy evaluates a step for the masters. A deadline that was
// fixed beforehand would pass during a slow round or the wait for admission.
func (l *link) guard() string {
	if l.left() <= 0 {
		return lateReply
	}
	return ""
}

// deadline waits for a lease, and returns its expiry on the backend's clock. The masters need none.
func (l *link) deadline(side *data.Conn) (string, error) {
	for waited := time.Duration(0); l.left() <= 0; waited += refreshInterval {
		time.Sleep(refreshInterval)
		if waited > leaseWait || l.t.ctx.Err() != nil {
			return "", errNoLease
		}
	}
	if side == l.masters {
		return "", nil
	}
	reply := ask(side, []string{"TIME"})[0]
	now := reply.Elements()
	if len(now) != 2 {
		return "", fmt.Errorf("TIME: %s", reply.Text)
	}
	return strconv.FormatInt(now[0].Int()*1000+now[1].Int()/1000+l.left().Milliseconds(), 10), nil
}

// leased runs a step for each parcel, and repeats it with a fresh lease where it came too late.
func (l *link) leased(side *data.Conn, name string, parcels []*parcel, args func(*parcel) []string) error {
	for len(parcels) > 0 {
		deadline, err := l.deadline(side)
		if err != nil {
			return err
		}
		run(side, parcels, func(p *parcel) []string { return append([]string{name, deadline}, args(p)...) })
		parcels = slices.DeleteFunc(slices.Clone(parcels), func(p *parcel) bool { return !p.isLate() })
	}
	return nil
}

func (p *parcel) isLate() bool { return p.reply.IsError() && strings.Contains(p.reply.Text, lateReply) }

// run runs a step for each parcel, and sets its reply.
func run(side *data.Conn, parcels []*parcel, args func(*parcel) []string) {
	commands := movable.Calls(script, parcels, func(p *parcel) []string {
		return append([]string{"2", p.key, keyname.ReceiptOf(p.key)}, args(p)...)
	})
	for i, reply := range ask(side, commands...) {
		parcels[i].reply = reply
	}
}

// ask returns the replies to a pipeline. A lost connection gives error replies.
func ask(side *data.Conn, commands ...[]string) []dial.Reply {
	raw, _ := side.Ask(commands...)
	replies := make([]dial.Reply, len(raw))
	for i := range raw {
		replies[i], _ = dial.Cut(raw[i])
	}
	return replies
}

// askBackend is a [movable.RoundTrip]. It never fails, because a lost connection gives error replies.
func (l *link) askBackend(commands ...[]string) ([]dial.Reply, error) {
	return ask(l.backend, commands...), nil
}

// errorOf converts an error reply. Only a missing quorum keeps its cause.
func errorOf(reply dial.Reply) error {
	if strings.HasPrefix(reply.Text, fault.CodeNoQuorum+" ") {
		return fault.New(fault.NoQuorum, reply.Text)
	}
	return errors.New(reply.Text)
}

// partition splits keys by whether a command on them returns a positive number.
func partition(side *data.Conn, keys []string, command func(key string) []string) (yes, no []string, err error) {
	commands := make([][]string, len(keys))
	for i, key := range keys {
		commands[i] = command(key)
	}
	for i, reply := range ask(side, commands...) {
		switch {
		case reply.IsError():
			return nil, nil, errorOf(reply)
		case reply.Int() > 0:
			yes = append(yes, keys[i])
		default:
			no = append(no, keys[i])
		}
	}
	return yes, no, nil
}
