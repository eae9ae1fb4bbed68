package admin

import (
	"context"
	"slices"

	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// pubsubCommand is PUBSUB.
func pubsubCommand() *Command {
	return withSubs("pubsub",
		&Command{Name: "channels", later: pubsubChannels, next: InOrder},
		&Command{Name: "numsub", later: pubsubNumSub, next: InOrder},
		&Command{Name: "numpat", run: pubsubNumPat},
		&Command{Name: "shardchannels", later: pubsubChannels, next: InOrder},
		&Command{Name: "shardnumsub", later: pubsubShardNumSub, next: InOrder},
		&Command{Name: "help", run: help(
			"PUBSUB CHANNELS [pattern] | NUMPAT | NUMSUB [channel ...]",
			"Channels and subscribers are those of all proxies; NUMPAT counts only this proxy.")},
	)
}

// pubsubChannels answers PUBSUB CHANNELS [pattern].
func pubsubChannels(s *Commands, c *Client, args [][]byte) Later {
	if len(args) > 3 {
		return failed(wrongSubcommand(args))
	}
	pattern, fits := "", func(string) bool { return true }
	if len(args) == 3 {
		pattern = string(args[2])
		fits = pubsub.Topic{Name: pattern, Pattern: true}.Matches
	}
	r, cause, shard := c.Account.Rights(), c.cause, is(args[1], "shardchannels")
	return func(_ context.Context, dst []byte) []byte {
		names, err := s.cfg.Topics.AllChannels(pattern, shard)
		if err != nil {
			return appendFault(dst, cause, err)
		}
		slices.Sort(names)
		return wire.AppendList(dst, slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !fits(name) || !r.MayUse(name) })...)
	}
}

// wrongSubcommand is what Redis says about an argument too many.
func wrongSubcommand(args [][]byte) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + cString(args[1], 128) + "'. Try " + upper(args[0]) + " HELP."
}

// pubsubNumSub answers PUBSUB NUMSUB [channel ...].
func pubsubNumSub(s *Commands, c *Client, args [][]byte) Later {
	var names []string
	for _, name := range args[2:] {
		names = append(names, string(name))
	}
	r, cause, shard := c.Account.Rights(), c.cause, is(args[1], "shardnumsub")
	return func(_ context.Context, dst []byte) []byte {
		counts, err := s.cfg.Topics.AllSubscribers(names, shard)
		if err != nil {
			return appendFault(dst, cause, err)
		}
		dst = resp.AppendMap(dst, 2, len(names))
		for i, name := range names {
			if !r.MayUse(name) {
				counts[i] = 0
			}
			dst = resp.AppendInt(resp.AppendBulkString(dst, name), counts[i])
		}
		return dst
	}
}

// pubsubNumPat answers PUBSUB NUMPAT.
func pubsubNumPat(s *Commands, _ *Client, _ [][]byte, dst []byte) []byte {
	_, patterns := s.cfg.Topics.Counts()
	return resp.AppendInt(dst, int64(patterns))
}
