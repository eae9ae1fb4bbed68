package status

import (
	"errors"
	"strings"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/pubsub"
)

// causeTexts has the metric label of each cause, and what the headline says about it.
var causeTexts = [fault.Counted]struct{ label, problem, action string }{
	fault.Client:      {label: "client"},
	fault.NoQuorum:    {"no_quorum", "the masters did not decide in time", "Run REDLOCK FAILURES to see which masters; check their latency and load, or raise --op-timeout to 5s or more."},
	fault.Backend:     {"data_backend", "the data backend is not usable", finding.RestoreBackend + " " + dataWaitAdvice},
	fault.MixedKeys:   {"mixed_keys", "they use lock keys together with other keys", "Run REDLOCK FAILURES for the keys, and correct --lock-keys or --data-keys after REDLOCK MOVE DATA."},
	fault.Migration:   {"migration", "locks are migrating, or a pattern is being added", "Complete the migration with REDLOCK MOVE, or the rollout of --lock-keys. Give every proxy the same --data."},
	fault.Limit:       {"limit", "they exceed a limit", "Run REDLOCK FAILURES for the clients and the limit."},
	fault.Unsupported: {"unsupported", "the proxy does not support them", "Run REDLOCK FAILURES for the commands; use --data for non-lock keys."},
}

// Fault notes an error reply of the proxy, without its framing. Every such reply passes here.
// listed says that another method has already put it into REDLOCK FAILURES. args may be nil.
// It reports whether the error means that locks are unavailable.
func (j *Journal) Fault(c Client, args [][]byte, err *fault.Error, listed bool) (unavailable bool) {
	why, text := err.Cause, err.Text
	switch why {
	case fault.None:
		return false
	case fault.Script:
		why, text = fault.Client, scriptError
	}
	j.errors[why].Add(1)
	f := failure{at: time.Now(), kind: "protocol", reason: reasonFor(why), script: missingScript(err, args), text: text, client: c.Addr()}
	if len(args) > 0 {
		f.kind = commandName(args[0])
	}
	j.refusals.note(why, &f, args)
	j.noteFailure(why, &f)
	if !listed {
		f.describe(why, args)
		j.failures.note(f)
	}
	return why == fault.NoQuorum || why == fault.Migration
}

// scriptError is shown in place of a script's own error.
const scriptError = "the script ended with its own error; the text may contain values, so only the client gets it"

// reasonFor returns the reason under which REDLOCK FAILURES lists a cause.
func reasonFor(why fault.Cause) string {
	if why == fault.Client {
		return resultInvalid.String()
	}
	return causeTexts[why].label
}

// missingScript returns the digest of the script that a NOSCRIPT error is about, or is empty.
func missingScript(err *fault.Error, args [][]byte) string {
	if err.Text != fault.NoScript || len(args) < 2 || len(args[1]) != descriptor.SHALength {
		return ""
	}
	return string(args[1])
}

// describe adds a command's first key, and removes its values from the text.
func (f *failure) describe(why fault.Cause, args [][]byte) {
	if key, ok := descriptor.FirstKey(args); ok && !strings.HasPrefix(f.text, "NOAUTH") { // before login, any word may be a password
		f.key = string(shown(key))
	} else if why == fault.Client { // it may be a misspelled AUTH, which Redis's errors quote
		f.text, _, _ = strings.Cut(f.text, "'")
	}
	if why != fault.MixedKeys && f.text != scriptError { // these quote no values
		f.text = withoutValues(f.text, args)
	}
}

// noteFailure lets a failure that is not the client's mistake count for the headline and the log.
func (j *Journal) noteFailure(why fault.Cause, f *failure) {
	if why == fault.Client {
		return
	}
	j.failing.add(why, f.at, j.received.Load())
	// The masters' and the backend's state, and unsupported commands, have log lines of their own.
	if why != fault.MixedKeys && why != fault.Limit && why != fault.Migration {
		return
	}
	if more, due := j.notices.due(causeTexts[why].label, "", f.at, noticePause); due {
		j.cfg.Logger.Warn("commands fail because "+causeTexts[why].problem,
			"command", f.kind, "client", f.client, "not_logged", more, "what_to_do", causeTexts[why].action)
	}
}

// LostShardMessage notes that the data backend did not take the SPUBLISH of a lock script or
// transaction. Its client has had no error, and the backend's direct subscribers may have missed the message.
func (j *Journal) LostShardMessage(channel string, err error) {
	why := err.Error()
	if refused, ok := errors.AsType[*pubsub.Error](err); ok {
		why = refused.Reason // the rest of its text is about masters
	}
	const problem = "the data backend did not take the shard message of a lock script or transaction"
	f := failure{at: time.Now(), kind: "spublish", reason: reasonFor(fault.Backend), key: string(shown([]byte(channel))), text: problem + ": " + why}
	j.failures.note(f)
	if more, due := j.notices.due(f.kind, "", f.at, noticePause); due {
		j.cfg.Logger.Warn(problem, "channel", f.key, "reason", why, "not_logged", more)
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

const dataWaitAdvice = "--data-wait hides short outages, but a client that blocks then needs leases of three times that wait."
