package status

import (
	"strings"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/resp/commands"
)

// cause is why a command failed, as far as an operator can do something about it.
type cause uint8

const (
	causeClient cause = iota // its own mistake, which never affects the headline
	causeQuorum
	causeBackend
	causeMixed
	causeMigration
	causeLimit
	causeUnsupported
	causes
)

// causeTexts has the metric label of each cause, and what the headline says about it.
var causeTexts = [causes]struct{ label, problem, action string }{
	causeClient:      {label: "client"},
	causeQuorum:      {"no_quorum", "the masters did not decide in time", "Run REDLOCK FAILURES to see which masters; check their latency and load, or raise --op-timeout."},
	causeBackend:     {"data_backend", "the data backend is not usable", "Restore the data backend."},
	causeMixed:       {"mixed_keys", "they use lock keys together with other keys", "Run REDLOCK FAILURES for the keys, and correct --lock-keys or --data-keys after REDLOCK MOVE DATA."},
	causeMigration:   {"migration", "locks are migrating", "Complete the migration with REDLOCK MOVE, and give every proxy the same --data."},
	causeLimit:       {"limit", "they exceed a limit", "Run REDLOCK FAILURES for the clients and the limit."},
	causeUnsupported: {"unsupported", "the proxy does not support them", "Run REDLOCK FAILURES for the commands; use --data for non-lock keys."},
}

// errorCauses classifies error replies by their beginning. The first match counts.
var errorCauses = []struct {
	prefix string
	cause  cause
}{
	{"NOQUORUM ", causeQuorum},
	{"LOADING ", causeBackend},
	{"OOM ", causeLimit},
	{"redlock-proxy: the data backend", causeBackend},
	{"redlock-proxy: by --lock-keys", causeMixed},
	{"redlock-proxy: locks are", causeMigration},
	{"redlock-proxy: the locks of this quorum", causeMigration},
	{"redlock-proxy: the reply exceeds", causeLimit},
	{"redlock-proxy: this transaction exceeds", causeLimit},
	{"redlock-proxy: a connection may", causeLimit},
	{"redlock-proxy: all clients together", causeLimit},
	{"redlock-proxy keeps locks only, CLIENT MAINT_NOTIFICATIONS", causeClient}, // a probe in handshakes
	{"redlock-proxy", causeUnsupported},
	{"the key '", causeUnsupported}, // of another group, in record format 3
}

func causeOf(text string) cause {
	text = strings.TrimPrefix(strings.TrimPrefix(text, "EXECABORT Transaction discarded because of: "), "ERR ")
	for _, c := range errorCauses {
		if strings.HasPrefix(text, c.prefix) && !strings.Contains(text, " usable Sentinels") {
			return c.cause
		}
	}
	return causeClient
}

// Failed notes an error reply of the proxy, without its framing. Every such reply passes here.
// listed says that another method has already put it into REDLOCK FAILURES. args may be nil.
// It reports whether the error means that locks are unavailable.
func (j *Journal) Failed(c Client, args [][]byte, text string, listed bool) (unavailable bool) {
	if strings.HasPrefix(text, "MOVED ") { // the client repeats the command on another proxy
		return false
	}
	now, why := time.Now(), causeOf(text)
	j.errors[why].Add(1)
	f := failure{at: now, kind: "protocol", reason: causeTexts[why].label, text: text, client: c.Addr()}
	if len(args) > 0 {
		f.kind = commandName(args[0])
	}
	if j.noteFailure(why, &f); !listed {
		f.describe(why, args)
		j.failures.note(f)
	}
	return why == causeQuorum || why == causeMigration
}

// describe adds a command's first key, and removes its values from the text.
func (f *failure) describe(why cause, args [][]byte) {
	if why == causeClient {
		f.reason = resultInvalid.String()
	}
	first := 0
	if len(args) > 0 && !strings.HasPrefix(f.text, "NOAUTH") { // before login, any word may be a password
		first = commands.AccessOf(args).First
	}
	if 0 < first && first < len(args) {
		f.key = string(shown(args[first]))
	} else if why == causeClient { // it may be a misspelled AUTH, which Redis's errors quote
		f.text, _, _ = strings.Cut(f.text, "'")
	}
	if why != causeMixed { // which names only keys
		f.text = withoutValues(f.text, args)
	}
}

// noteFailure lets a failure that is not the client's mistake count for the headline and the log.
func (j *Journal) noteFailure(why cause, f *failure) {
	if why == causeClient {
		return
	}
	lasting := j.failing.add(why, f.at, j.received.Load())
	// The masters' and the backend's state, and unsupported commands, have log lines of their own.
	if !lasting && why != causeMixed && why != causeLimit && why != causeMigration {
		return
	}
	if more, due := j.notices.due(causeTexts[why].label, "", f.at, noticePause); due {
		j.cfg.Logger.Warn("commands fail because "+causeTexts[why].problem,
			"command", f.kind, "client", f.client, "not_logged", more, "what_to_do", causeTexts[why].action)
	}
}

// commandName returns what may be shown of a command's name. An unknown one is cut where an
// argument may begin, because a client may have sent "AUTH password" as one word.
func commandName(name []byte) string {
	text := strings.ToLower(string(name[:min(len(name), descriptor.MaxName)]))
	if descriptor.RouteOf(name) != descriptor.Unknown {
		return text
	}
	end := strings.IndexFunc(text+" ", func(r rune) bool { return (r < 'a' || r > 'z') && r != '.' && r != '_' })
	if strings.HasPrefix(text, "auth") {
		end = len("auth")
	}
	if end < len(name) {
		return text[:end] + "…"
	}
	return text
}
