package proxy

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"redlock-proxy/proxy/admin"
	"redlock-proxy/redlock"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

// Texts of Redis for transactions, and our own.
const (
	errNestedMulti  = "ERR MULTI calls can not be nested"
	errWatchInMulti = "ERR WATCH inside MULTI is not allowed"
	errExecAlone    = "ERR EXEC without MULTI"
	errDiscardAlone = "ERR DISCARD without MULTI"
	errExecAborted  = "EXECABORT Transaction discarded because of previous errors."

	errWatchUnknown = "NOQUORUM the transaction was not run: its WATCH had no quorum; retry from WATCH"
	errWatchLarge   = "EXECABORT Transaction discarded because of: a watched key holds more than 16 KiB; nothing was changed"
	errWatchMany    = "ERR redlock-proxy: a connection may watch at most 64 keys of up to 16 KiB; no key was added"
	errQueueFull    = "ERR redlock-proxy: this transaction exceeds the connection's command or size limit; EXEC will not run it"
)

// How much a connection may watch: keys, and bytes of each key and each value.
const (
	maxWatched     = 64
	maxWatchedSize = 16 << 10
)

// transaction is what a connection watches and what it has queued. It belongs
// to the reader.
type transaction struct {
	watches []*watch

	open   bool       // between MULTI and EXEC
	multi  uint64     // the place of MULTI in the pipeline
	failed bool       // a command could not be queued
	queue  [][][]byte // arguments of the commands
	size   int        // their bytes, as sent
	lock   []byte     // the key for which they cannot be for the data Redis; nil if they can
}

// watch is one WATCH. What it saw is noted by whoever completes the command,
// and known to the reader once the reply has left the pipeline.
type watch struct {
	owner *session
	seq   uint64 // its place in the pipeline
	db    int
	keys  [][]byte

	seen  []commands.Watched // of the keys
	at    time.Duration      // when, by the clock of the quorum
	fault string             // why it is not known what the keys held; empty if it is

	known atomic.Bool // seen is complete, and any goroutine may read it
	dirty atomic.Bool // a key has changed since, see watch_changes.go
}

// resetTransaction discards the queued commands and ends all watches.
func (s *session) resetTransaction() {
	for _, w := range s.tx.watches {
		s.srv.watches.remove(w)
	}
	s.tx = transaction{}
}

// isTransactional reports whether a command acts on the transaction itself, and
// is not queued.
func isTransactional(cmd *admin.Command) bool {
	switch cmd.Name {
	case "multi", "exec", "discard", "watch", "quit", "reset":
		return true
	}
	return false
}

// transact runs a command about transactions, whose arity was checked.
func (s *session) transact(req *request, args [][]byte) {
	tx := &s.tx
	fault := ""
	switch name := strings.ToLower(string(args[0])); {
	case name == "watch":
		s.watch(req, args)
		return
	case name == "exec":
		s.exec(req)
		return
	case name == "multi" && tx.open:
		fault = errNestedMulti
	case name == "multi":
		tx.open, tx.multi = true, req.seq
	case name == "discard" && !tx.open:
		fault = errDiscardAlone
	default: // DISCARD and UNWATCH
		s.resetTransaction()
	}
	if fault != "" {
		s.answer(req, resp.AppendError(req.reply, fault))
		return
	}
	s.answer(req, resp.AppendStatus(req.reply, "OK"))
}

// watch starts the reads of WATCH.
func (s *session) watch(req *request, args [][]byte) {
	tx := &s.tx
	fault := ""
	switch {
	case tx.open:
		fault = errWatchInMulti
	case !tx.mayWatch(args[1:]):
		fault = errWatchMany
	default:
		fault = s.env.Watch(&req.lock, args, s.DB)
	}
	if fault != "" {
		s.answer(req, resp.AppendError(req.reply, fault))
		return
	}
	req.watch = &watch{owner: s, seq: req.seq, db: s.DB, keys: args[1:], seen: make([]commands.Watched, len(args)-1), fault: errWatchUnknown}
	s.srv.watches.add(req.watch)
	tx.watches = append(tx.watches, req.watch)
	s.startLock(req)
}

// mayWatch reports whether so many more keys are within the bounds.
func (tx *transaction) mayWatch(keys [][]byte) bool {
	n := len(keys)
	for _, w := range tx.watches {
		n += len(w.keys)
	}
	tooLong := slices.ContainsFunc(keys, func(key []byte) bool { return len(key) > maxWatchedSize })
	return n <= maxWatched && !tooLong
}

// note keeps what a WATCH saw, if a quorum said it for all keys.
func (w *watch) note(q quorum, outs []redlock.Outcome) {
	w.at, w.fault = q.Now(), ""
	for i := range outs {
		switch out := &outs[i]; {
		case out.Err != nil:
			w.fault = errWatchUnknown
		case len(out.State.Value) > maxWatchedSize:
			w.fault = errWatchLarge
		default:
			w.seen[i].DB, w.seen[i].Key, w.seen[i].State = w.db, w.keys[i], out.State
		}
	}
	w.known.Store(w.fault == "")
}

// watchedIn is what WATCH keeps of a key in a group.
func watchedIn(q quorum, keys *keyspace.Keys, key []byte) commands.Watched {
	ttl, left := keys.Lifetime(key)
	return commands.Watched{Print: keys.Print(key), TTL: ttl, LeftAtMost: left + q.Grace(ttl)}
}

// queue takes a command into the open transaction. It reports false for those
// that act on the transaction: they are not queued.
func (s *session) queue(req *request, args [][]byte, size int) bool {
	tx := &s.tx
	cmd := s.srv.admin.Find(args[0])
	if cmd != nil && isTransactional(cmd) {
		switch {
		case cmd.Fits(len(args)):
		case cmd.Name == "exec":
			s.resetTransaction()
		default:
			tx.failed = true
		}
		return false
	}
	fault := s.queueFault(cmd, args)
	if fault == "" && (len(tx.queue) == s.srv.cfg.MaxInFlight || tx.size+size > s.srv.cfg.MaxInFlightSize) {
		fault = errQueueFull
	}
	if fault != "" {
		tx.failed, tx.queue = true, nil
		if cmd != nil || commands.IsLock(args[0]) {
			s.srv.journal.NotQueued(s, args, fault)
		}
		s.answer(req, resp.AppendError(req.reply, fault))
		return true
	}
	if !tx.failed { // else nobody will run it
		tx.queue, tx.size = append(tx.queue, args), tx.size+size
	}
	s.answer(req, resp.AppendStatus(req.reply, "QUEUED"))
	return true
}

// whyInMulti refuses what is served, but not in a transaction.
const whyInMulti = "transactions support only commands on lock keys, scripts, PUBLISH, PING, ECHO and TIME; send it before MULTI"

// queueFault is the error text for a command that cannot be queued. cmd is the
// utility command of that name, if there is one.
func (s *session) queueFault(cmd *admin.Command, args [][]byte) string {
	fault, known := s.srv.env.QueueFault(args)
	switch {
	case known:
		return fault
	case cmd == nil && !commands.IsLock(args[0]):
		return s.srv.admin.NotServed(&s.Client, args)
	case cmd != nil && !cmd.Fits(len(args)):
		return cmd.ArityError()
	}
	return admin.Refusal(strings.ToUpper(string(args[0]))+" inside MULTI", whyInMulti)
}

// exec ends the transaction, and starts it as one operation.
func (s *session) exec(req *request) {
	tx := s.tx
	fault := ""
	switch {
	case !tx.open:
		s.answer(req, resp.AppendError(req.reply, errExecAlone))
		return
	case tx.failed:
		fault = errExecAborted
	default:
		fault = s.startTransaction(req, &tx)
	}
	s.resetTransaction()
	if fault != "" {
		s.answer(req, resp.AppendError(req.reply, fault))
	}
}

// startTransaction starts what is queued, on condition that what is watched has
// not changed.
func (s *session) startTransaction(req *request, tx *transaction) (fault string) {
	watched, fault := s.watched(tx)
	if fault != "" {
		return fault
	}
	if fault = s.queuedFault(tx.queue); fault != "" {
		return fault
	}
	if slices.ContainsFunc(tx.watches, func(w *watch) bool { return w.dirty.Load() }) {
		s.answer(req, resp.AppendNullArray(req.reply, req.proto))
		return ""
	}
	fault = s.env.Transaction(&req.lock, tx.queue, watched, s.DB)
	if s.isGrouped(&req.lock, fault) {
		s.startGrouped(req)
		return ""
	}
	if fault != "" {
		s.srv.journal.Invalid(s, req.lock.Kind, nil, fault)
		return fault
	}
	s.startLock(req)
	return ""
}

// watched is what a quorum said of each key that is watched.
func (s *session) watched(tx *transaction) (list []commands.Watched, fault string) {
	faults := map[dbKey]string{}
	for _, w := range tx.watches {
		q, err := s.quorumOf(w.db)
		if err != nil {
			return nil, "ERR " + err.Error()
		}
		for i, key := range w.keys {
			p := dbKey{w.db, string(key)}
			before, again := faults[p]
			if again && before == "" {
				continue // the first that got an answer counts
			}
			if faults[p] = w.fault; w.fault == "" {
				watched := w.seen[i]
				watched.Age = q.Now() - w.at
				list = append(list, watched)
			}
		}
	}
	for _, fault := range faults {
		if fault != "" {
			return nil, fault
		}
	}
	return list, ""
}

// awaitWatched holds EXEC back until the commands before MULTI are answered, because
// what they saw decides whether it runs. A client that waits for these replies pays
// nothing. It reports whether the connection is still of use.
func (s *session) awaitWatched(name []byte) bool {
	if len(s.tx.watches) == 0 || !s.tx.open || !strings.EqualFold(string(name), "exec") || s.tx.multi <= s.pipeline.seenHead {
		return true
	}
	return s.awaitHead(s.tx.multi)
}
