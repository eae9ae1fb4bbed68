package masters

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register/acceptor"
)

// Whoever needs to know what the masters hold reads it here: KEYS and the list of
// locks, a master that gets its locks back, and who finds out how long they live.
// That must not delay any lock. So it has a connection of its own, and asks for a
// fraction of a millisecond of a master's time at once. What it keeps in memory is
// one such answer; the rest is up to the caller.

const (
	readNames = 1000      // that a master looks at for one SCAN
	readBatch = 256       // keys whose values are read at once, …
	readBytes = 128 << 10 // … and the bytes of their names, and of the values, but for one that is larger
)

// wholeValue is more bytes than a value has.
const wholeValue = 1 << 30

//go:embed read.lua
var readScript string

// copied is one key as one master holds it.
type copied struct {
	key   string
	kind  redlock.Kind
	value string
	tag   tag
	ttl   int64 // remaining milliseconds, or NoTTL
	// record is set if it is that of a register, whose kind is WrongType. It was born
	// about so many microseconds before Clock time 0 of the reader.
	record *acceptor.Record
	frozen *copied // the string lock in that record, if any
	owned  bool    // an accepted value has named this tagged key
}

// lock returns the string lock at the key, frozen or not, or nil.
func (c *copied) lock() *copied {
	if c.kind == redlock.Text {
		return c
	}
	return c.frozen
}

// remaining is the time that the key has left, in milliseconds.
func (c *copied) remaining() int64 {
	if c.ttl == redlock.NoTTL {
		return redlock.Forever // not stored by a proxy
	}
	return c.ttl
}

// size is the length of the value.
func (c *copied) size() int {
	if c.frozen != nil {
		return len(c.record.Value) + len(c.frozen.value)
	}
	if c.record != nil {
		return len(c.record.Value)
	}
	return len(c.value)
}

// isLock reports whether proxies may have stored it: a string, or the record of a register.
func (c *copied) isLock() bool { return c.kind == redlock.Text || c.record != nil }

// accepted is the ballot of the value, if it is a record of a register that has one.
func (c *copied) accepted() (b acceptor.Ballot) {
	if c.record != nil {
		b = c.record.Accepted
	}
	return b
}

func (c *copied) isAccepted() bool { return c.accepted() != acceptor.Ballot{} }

// reader reads one master.
type reader interface {
	// names gives take the names of the keys that match, a page at a time and some
	// perhaps twice, without those of the proxies.
	names(f KeyFilter, take func(page []string) error) error
	// copies gives take what the master holds at each of these keys, in their order
	// and a batch at a time, with as many bytes of each value as are wanted.
	copies(keys []string, bytes int, take func(batch []copied)) error
	// numbers returns the fencing number of each of a batch of locks, 0 for none.
	numbers(locks []copied) ([]int64, error)
}

// source lets read ask one master, until ctx ends. After an error nothing counts that
// was read.
type source func(ctx context.Context, read func(reader) error) error

// readAll reads all masters at the same time, and returns by place why what one of
// them has said does not count. When enough have answered, the others have as long
// again, and a little more.
func readAll(ctx context.Context, masters []source, enough int, read func(place int, r reader) error) []error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		began    = time.Now()
		why      = make([]error, len(masters))
		answered atomic.Int32
		all      sync.WaitGroup
	)
	for place, master := range masters {
		all.Go(func() {
			err := master(ctx, func(r reader) error { return read(place, r) })
			switch {
			case err == nil && int(answered.Add(1)) == enough:
				time.AfterFunc(time.Since(began)+readPatience, cancel)
			case err != nil && ctx.Err() != nil:
				err = errors.New("no answer in time")
			}
			why[place] = err
		})
	}
	all.Wait()
	return why
}

// readPatience is how long a master may take more than twice the time of the others.
const readPatience = 100 * time.Millisecond

// sources are the masters of a quorum by place: those that vote, or all.
func (d *database) sources(v *membership.Voters, votes bool) (all []source) {
	for _, k := range v.Masters {
		all = append(all, func(ctx context.Context, read func(reader) error) error {
			if k == membership.Nobody {
				return errors.New(membership.ReasonUnknownMember)
			}
			return d.masters[k].read(ctx, votes, read)
		})
	}
	return all
}

// read reads from the master. If votes is set it has to vote, from before to after
// what is read.
func (u *upstream) read(ctx context.Context, votes bool, read func(reader) error) error {
	if !votes {
		s, err := u.openScanner(ctx, "")
		if err != nil {
			return err
		}
		defer s.close()
		return read(s)
	}
	p, err := u.voter(ctx)
	if err != nil {
		return err
	}
	if err := p.visit(ctx, read); err != nil {
		return err
	}
	return p.vouch()
}

// visit is a [source]: the life of the master that a connection leads to. What it says
// counts if that vouches for it afterwards.
func (p *peer) visit(ctx context.Context, read func(reader) error) error {
	s, err := p.io().open(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	return read(s)
}

// openScanner opens a connection of its own, to the incarnation of the master with this
// run_id, or to any if that is empty.
func (u *upstream) openScanner(ctx context.Context, run string) (scanner, error) {
	conn, err := dial.Open(ctx, &u.addr)
	if err != nil {
		return nil, err
	}
	c := &scanConn{Conn: dial.Conn{Conn: conn}, quorum: u.config.Name}
	c.stop = context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err := c.enter(&u.addr, u.db, run); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// voter is the connection that votes. A little is waited for one that is just being
// opened.
func (u *upstream) voter(ctx context.Context) (peer, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(u.config.OpTimeout)*time.Millisecond)
	defer cancel()
	for {
		u.mu.Lock()
		votes, reason := u.check.votes()
		p := peer{u, u.conn}
		opening := u.conn == nil && u.down == "" || u.conn != nil && u.check.serial == 0 && u.check.lastSeen == 0
		u.mu.Unlock()
		if votes {
			return p, nil
		}
		if !opening || ctx.Err() != nil {
			return p, errors.New(reason.Text)
		}
		dial.Pause(ctx, 2*time.Millisecond)
	}
}

// vouch returns an error if what was read from a peer does not count. As for votes,
// the record and the time that it shows afterwards decide: it may have been emptied
// just before it was read, and nobody has noticed.
func (p *peer) vouch() error {
	sent := p.u.clock.Now()
	end, _ := p.conn.showEnd() // without an end nothing counts
	return p.vouchBy(sent, end)
}

// vouchBy is vouch with the end of a batch that has just been received.
func (p *peer) vouchBy(sent time.Duration, end suffix) error {
	received := p.u.clock.Now()
	p.u.mu.Lock()
	look := p.u.adopt(p.conn.generation, end)
	votes, reason := p.u.check.judge(p.conn.generation, sent, received, end)
	p.u.mu.Unlock()
	if look || !votes {
		p.u.changed()
	}
	if !votes {
		return errors.New(reason.Text)
	}
	return nil
}

// scanConn is a [reader] of a real server.
type scanConn struct {
	dial.Conn
	quorum string      // its name
	stop   func() bool // detaches it from the context of openScanner

	asking sync.Mutex
	broken error

	paging sync.Mutex
	cursor string // of nextPage; "0" at the end
}

func (c *scanConn) close() {
	c.stop()
	_ = c.Close()
}

// enter logs in to the server; run is its run_id, or empty.
func (c *scanConn) enter(addr *Addr, db int, run string) error {
	if err := c.Login(addr, db); err != nil {
		return err
	}
	replies, err := c.Do([]string{"CLIENT", "SETNAME", "redlock-proxy-scan"}, []string{"INFO", "server"})
	if err != nil {
		return err
	}
	if run != "" && parseInfo(replies[1].Text)["run_id"] != run {
		return errors.New("it restarted")
	}
	return nil
}

// ask sends one command and returns the elements of its reply.
func (c *scanConn) ask(command []string) ([]dial.Reply, error) {
	out := make([]byte, 0, sizeOf(command)+10*len(command))
	reply, _, err := c.exchange(command[0], dial.AppendCommand(out, command...), 1)
	return reply.Elements(), err
}

// exchange sends n encoded commands. It returns the reply to the first, which has this name and
// must succeed, and the encoded replies to the others.
func (c *scanConn) exchange(name string, commands []byte, n int) (first dial.Reply, rest string, err error) {
	replies, err := c.roundTrip(commands, n)
	if err != nil {
		return first, "", fmt.Errorf("%s: %w", name, err)
	}
	if first, rest = dial.Cut(replies); first.IsError() {
		return dial.Reply{}, "", fmt.Errorf("%s: %s", name, first.Text)
	}
	return first, rest, nil
}

func (c *scanConn) roundTrip(commands []byte, n int) (replies string, err error) {
	c.asking.Lock()
	defer c.asking.Unlock()
	if c.broken == nil { // a late reply must not pass for that of the next caller
		_ = c.SetDeadline(time.Now().Add(dial.AnswerTimeout))
		replies, c.broken = c.Ask(commands, n)
	}
	return strings.Clone(replies), c.broken
}

func (c *scanConn) names(f KeyFilter, take func(page []string) error) error {
	for cursor := ""; cursor != "0"; {
		page, err := c.page(f, &cursor)
		if err != nil {
			return err
		}
		if err := take(page); err != nil {
			return err
		}
	}
	return nil
}

func (c *scanConn) nextPage() (names []string, more bool, err error) {
	c.paging.Lock()
	defer c.paging.Unlock()
	if c.cursor != "0" {
		names, err = c.page(KeyFilter{}, &c.cursor)
	}
	return names, c.cursor != "0", err
}

// page runs one SCAN and advances the cursor, which starts empty.
func (c *scanConn) page(f KeyFilter, cursor *string) ([]string, error) {
	command := []string{"SCAN", cmp.Or(*cursor, "0"), "COUNT", strconv.Itoa(readNames)}
	if f.Pattern != nil {
		command = append(command, "MATCH", string(f.Pattern))
	}
	if f.Type != "" {
		command = append(command, "TYPE", f.Type)
	}
	answer, err := c.ask(command)
	if err != nil {
		return nil, err
	}
	if len(answer) != 2 {
		return nil, dial.ErrOutOfStep
	}
	page := make([]string, 0, answer[1].N)
	for _, key := range answer[1].Elements() {
		page = append(page, key.Text)
	}
	*cursor = answer[0].Text
	return withoutOwn(page), nil
}

func withoutOwn(keys []string) []string {
	return slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, membership.OwnKeys) })
}

func (c *scanConn) copies(keys []string, bytes int, take func(batch []copied)) error {
	return readBatches(c, keys, bytes, take)
}

// readBatches implements copies for a scanner.
func readBatches(s scanner, keys []string, bytes int, take func(batch []copied)) error {
	for len(keys) > 0 {
		batch, err := s.batch(keys, bytes)
		if err != nil {
			return err
		}
		keys = keys[len(batch):]
		take(batch)
	}
	return nil
}

func (c *scanConn) batch(keys []string, bytes int) ([]copied, error) {
	n := batchOf(keys)
	answer, err := c.ask(slices.Concat([]string{"EVAL", withGrants(c.quorum, readScript), strconv.Itoa(n)}, keys[:n], []string{strconv.Itoa(readBytes), strconv.Itoa(bytes)}))
	if err != nil {
		return nil, err
	}
	if n = len(answer) / 3; n == 0 || n > len(keys) {
		return nil, dial.ErrOutOfStep
	}
	batch := make([]copied, n)
	for i := range batch {
		if batch[i], err = copyOf(keys[i], answer[3*i], answer[3*i+1]); err != nil {
			return nil, err
		}
		batch[i].tag = tagIn(answer[3*i+2])
	}
	return batch, nil
}

// tagIn parses the value of a companion key, which may be missing.
func tagIn(companion dial.Reply) tag {
	if companion.Text == "" {
		return tag{} // parsing would allocate an error
	}
	return parseTag(companion.Text)
}

// copyOf reads what readScript says of a key.
func copyOf(key string, value, ttl dial.Reply) (copied, error) {
	c := copied{key: key, kind: redlock.Text, value: value.Text, ttl: ttl.Int()}
	switch {
	case value.Kind == '*' && ttl.Kind == ':':
		return copyOfRecord(key, value.Elements(), c.ttl)
	case ttl.Kind != ':' || value.Kind != '$' && value.Kind != 0:
		return c, dial.ErrOutOfStep
	case c.ttl < redlock.NoTTL:
		return copied{key: key}, nil // absent, or it expired in this moment
	case value.Kind == 0:
		c.kind = redlock.WrongType
	}
	return c, nil
}

func copyOfRecord(key string, fields []dial.Reply, ttl int64) (copied, error) {
	a := recordOf(fields[:min(len(fields), 4)])
	if a == nil || len(fields) != 5 && len(fields) != 8 {
		return copied{}, dial.ErrOutOfStep
	}
	a.Born = -a.Age.Microseconds()
	c := copied{key: key, kind: redlock.WrongType, ttl: ttl, record: &a.Record, owned: fields[4].Int() == 1}
	if len(fields) == 8 {
		c.frozen = &copied{key: key, kind: redlock.Text, value: fields[5].Text, tag: parseTag(fields[6].Text), ttl: fields[7].Int()}
	}
	return c, nil
}

// batchOf is how many of some keys make a batch.
func batchOf(keys []string) (n int) {
	for size := 0; n < len(keys) && n < readBatch && size < readBytes; n++ {
		size += len(keys[n])
	}
	return n
}
