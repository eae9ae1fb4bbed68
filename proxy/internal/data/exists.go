package data

import (
	"context"
	"errors"
	"strings"
	"time"
)

// Exists asks in one round trip which of some keys the server has. As in a scan, a key or a database that the
// proxy may not read counts as absent. client selects the shared connection.
func (r *Redis) Exists(ctx context.Context, client int64, db int, keys []string, timeout time.Duration) (map[string]bool, error) {
	if line, up := r.State(); !up {
		return nil, errors.New(line)
	}
	type result struct {
		exists map[string]bool
		err    error
	}
	done := make(chan result, 1)
	go func() { // it ends at the latest when the monitor retires the connection
		exists, err := r.askExists(ctx, client, db, keys)
		done <- result{exists, err}
	}()
	select {
	case answer := <-done:
		return answer.exists, answer.err
	case <-time.After(timeout):
		return nil, context.DeadlineExceeded
	}
}

func (r *Redis) askExists(ctx context.Context, client int64, db int, keys []string) (map[string]bool, error) {
	exists, commands := map[string]bool{}, make([][]string, len(keys))
	for i, key := range keys {
		exists[key], commands[i] = false, []string{"PTTL", key} // a scan needs the same permission
	}
	conn, err := r.Shared(ctx, client, db, 2)
	if err != nil {
		if isDenial(err.Error()) { // of SELECT
			return exists, nil
		}
		return nil, err
	}
	replies, _ := conn.Ask(commands...) // its error is among the replies
	for i, reply := range replies {
		text, failed := strings.CutPrefix(reply, "-")
		if failed && !isDenial(text) {
			return nil, errors.New(text)
		}
		exists[keys[i]] = !failed && reply != ":-2\r\n"
	}
	return exists, nil
}
