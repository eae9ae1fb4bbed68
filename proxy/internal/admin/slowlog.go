package admin

import (
	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// SLOWLOG shows the lock commands that took long. Of LATENCY there is what a Redis
// answers that has its monitor off; see the metrics for how long commands take.

// slowlogShown is how many SLOWLOG GET shows, unless it is told.
const slowlogShown = 10

func slowlogCommand() *Command {
	return withSubs("slowlog",
		&Command{Name: "get", run: slowlogGet},
		&Command{Name: "len", run: func(s *Commands, _ *Client, _ [][]byte, dst []byte) []byte {
			return resp.AppendInt(dst, int64(len(s.cfg.Journal.Slow(-1))))
		}},
		&Command{Name: "reset", run: func(s *Commands, _ *Client, _ [][]byte, dst []byte) []byte {
			s.cfg.Journal.ForgetSlow()
			return resp.AppendStatus(dst, "OK")
		}},
		&Command{Name: "help", run: help("SLOWLOG GET [count] | LEN | RESET", "The lock commands that took more than 10 ms, without their tokens.")})
}

func latencyCommand() *Command {
	return withSubs("latency",
		&Command{Name: "latest", run: none},
		&Command{Name: "history", run: none},
		&Command{Name: "reset", run: number(0)},
		&Command{Name: "histogram", run: func(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte { return resp.AppendMap(dst, c.Proto, 0) }},
		&Command{Name: "help", run: help("LATENCY LATEST | HISTORY event | RESET | HISTOGRAM", "No latency events are recorded; use the Prometheus metrics.")})
}

// slowlogGet answers SLOWLOG GET [count].
func slowlogGet(s *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	n, ok := int64(slowlogShown), len(args) <= 3
	if len(args) == 3 {
		n, ok = keyspace.ParseInt(args[2])
	}
	if !ok || n < -1 {
		return resp.AppendError(dst, "ERR count should be greater than or equal to -1")
	}
	entries := s.cfg.Journal.Slow(n)
	dst = resp.AppendArray(dst, len(entries))
	for _, e := range entries {
		dst = resp.AppendInt(resp.AppendArray(dst, 6), e.ID)
		dst = resp.AppendInt(resp.AppendInt(dst, e.At.Unix()), e.Took.Microseconds())
		dst = wire.AppendList(dst, e.Kind, e.Key)
		dst = appendPair(dst, e.Client, "")
	}
	return dst
}
