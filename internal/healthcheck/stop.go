package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/redact"
	"redlock-proxy/internal/replication"
	"redlock-proxy/internal/timing"
)

// pollPeriod is the pause between two questions of [AwaitOKToStop].
const pollPeriod = 250 * time.Millisecond

// refusedError is a reply that waiting does not change.
type refusedError string

func (e refusedError) Error() string { return string(e) }

// Targets are what an operator wants to stop.
type Targets struct {
	Master bool // any one
	Proxy  bool // the one that is asked
}

func (t Targets) String() string {
	switch {
	case t.Master && t.Proxy:
		return "a master and this proxy"
	case t.Proxy:
		return "this proxy"
	}
	return "a master"
}

// AwaitOKToStop returns as soon as the proxy says that all targets may be stopped. It keeps
// asking for timeout, also while the proxy is unreachable, and passes each new reason to
// waiting. A rejected login, or a proxy that does not give the answer, ends the wait at once.
//
// If the proxy is a target, answer names it and its successor.
func AwaitOKToStop(ctx context.Context, proxy dial.Addr, what Targets, timeout time.Duration, waiting func(reason string)) (answer string, err error) {
	deadline, last := time.Now().Add(timeout), ""
	for {
		answer, err := what.ask(ctx, &proxy)
		switch _, refused := errors.AsType[refusedError](err); {
		case err == nil:
			return answer, nil
		case refused:
			return "", fmt.Errorf("cannot ask whether %v may be stopped: %w", what, err)
		case ctx.Err() != nil || !time.Now().Before(deadline):
			return "", fmt.Errorf("not OK to stop %v: %w", what, err)
		case err.Error() != last:
			last = err.Error()
			waiting(last)
		}
		dial.Pause(ctx, pollPeriod)
	}
}

// ask returns the reason for a no as its error. It asks every question again each time, because
// an earlier yes may no longer hold.
func (t Targets) ask(ctx context.Context, proxy *dial.Addr) (answer string, err error) {
	if t.Master {
		if _, err := askField(ctx, proxy, "redlock", "ok_to_stop"); err != nil {
			return "", err
		}
	}
	if !t.Proxy {
		return "", nil
	}
	answer, err = askField(ctx, proxy, "proxies", "ok_to_stop_proxy")
	if t.Master {
		answer += " One master may be stopped too."
	}
	return answer, err
}

// askField reads a field of INFO, and returns its reason: as the answer for 1, and otherwise as the error.
func askField(ctx context.Context, proxy *dial.Addr, section, field string) (answer string, err error) {
	info, err := query(ctx, proxy, dial.Timeout+timing.MaxStopQuery, []string{"INFO", section}, replyError)
	reason := replication.Field(info, field+"_reason")
	if name := replication.Field(info, "proxy_name"); name != "" {
		reason = name + " says: " + reason
	}
	switch value := replication.Field(info, field); {
	case err != nil:
		return "", err
	case value == "1":
		return reason, nil
	case value == "":
		return "", refusedError("INFO has no field " + field + "; upgrade the proxy, or grant the user +redlock|status")
	}
	return "", errors.New(reason)
}

func replyError(text string) error {
	switch text = redact.AuthReply(text); dial.ErrorCode(text) {
	case "NOAUTH", "WRONGPASS", "NOPERM", "DENIED":
		return refusedError(text)
	}
	return errors.New(text)
}
