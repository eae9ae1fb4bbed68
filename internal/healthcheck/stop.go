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

// errRefused marks a reply that waiting does not change.
var errRefused = errors.New("cannot ask whether a master may be stopped")

// AwaitOKToStop returns nil as soon as the proxy says that one master may be stopped. It keeps
// asking for timeout, also while the proxy is unreachable, and passes each new reason to
// waiting. A rejected login, or a proxy that does not give the answer, ends the wait at once.
func AwaitOKToStop(ctx context.Context, proxy dial.Addr, timeout time.Duration, waiting func(reason string)) error {
	deadline, last := time.Now().Add(timeout), ""
	for {
		err := askOKToStop(ctx, &proxy)
		switch {
		case err == nil || errors.Is(err, errRefused):
			return err
		case ctx.Err() != nil || !time.Now().Before(deadline):
			return fmt.Errorf("not OK to stop a master: %w", err)
		case err.Error() != last:
			last = err.Error()
			waiting(last)
		}
		dial.Pause(ctx, pollPeriod)
	}
}

// askOKToStop returns nil for yes, and otherwise the reason.
func askOKToStop(ctx context.Context, proxy *dial.Addr) error {
	info, err := query(ctx, proxy, dial.Timeout+timing.MaxStopQuery, []string{"INFO", "redlock"}, replyError)
	switch answer := replication.Field(info, "ok_to_stop"); {
	case err != nil:
		return err
	case answer == "1":
		return nil
	case answer == "":
		return fmt.Errorf("%w: INFO has no field ok_to_stop; upgrade the proxy, or grant the user +redlock|status", errRefused)
	}
	return errors.New(replication.Field(info, "ok_to_stop_reason"))
}

func replyError(text string) error {
	switch text = redact.AuthReply(text); dial.ErrorCode(text) {
	case "NOAUTH", "WRONGPASS", "NOPERM", "DENIED":
		return fmt.Errorf("%w: %s", errRefused, text)
	}
	return errors.New(text)
}
