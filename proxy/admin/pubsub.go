package admin

import (
	"slices"

	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// pubsubCommand is PUBSUB.
func pubsubCommand() *Command {
	return withSubs("pubsub",
		&Command{Name: "channels", run: pubsubChannels},
		&Command{Name: "numsub", run: pubsubNumSub},
		&Command{Name: "numpat", run: pubsubNumPat},
		// Shard channels belong to clusters. Redisson asks whether there
		// are any.
		&Command{Name: "shardchannels", run: pubsubShardChannels},
		&Command{Name: "shardnumsub", run: pubsubShardNumSub},
		&Command{Name: "help", run: help(
			"PUBSUB CHANNELS [pattern] | NUMPAT | NUMSUB [channel ...]",
			"Only subscriptions on this proxy are shown.")},
	)
}

// pubsubChannels answers PUBSUB CHANNELS [pattern].
func pubsubChannels(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	if len(args) > 3 {
		return resp.AppendError(dst, wrongSubcommand(args))
	}
	fits := func(string) bool { return true }
	if len(args) == 3 {
		fits = pubsub.Topic{Name: string(args[2]), Pattern: true}.Matches
	}
	r := c.Account.Rights()
	names := s.cfg.Topics.Channels(func(name string) bool { return fits(name) && r.MayUse(name) })
	slices.Sort(names)
	return appendNames(dst, names)
}

// wrongSubcommand is what Redis says about an argument too many.
func wrongSubcommand(args [][]byte) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + cString(args[1], 128) + "'. Try " + upper(args[0]) + " HELP."
}

// pubsubNumSub answers PUBSUB NUMSUB [channel ...].
func pubsubNumSub(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	dst = resp.AppendMap(dst, 2, len(args)-2)
	for _, name := range args[2:] {
		n := 0
		if c.Account.Rights().MayUse(string(name)) {
			n = s.cfg.Topics.Subscribers(string(name))
		}
		dst = resp.AppendInt(resp.AppendBulk(dst, name), int64(n))
	}
	return dst
}

// pubsubNumPat answers PUBSUB NUMPAT.
func pubsubNumPat(s *Commands, _ *Client, _ [][]byte, dst []byte) []byte {
	_, patterns := s.cfg.Topics.Counts()
	return resp.AppendInt(dst, int64(patterns))
}

// pubsubShardChannels answers PUBSUB SHARDCHANNELS [pattern]: there are none.
func pubsubShardChannels(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	if len(args) > 3 {
		return resp.AppendError(dst, wrongSubcommand(args))
	}
	return resp.AppendArray(dst, 0)
}

// pubsubShardNumSub answers PUBSUB SHARDNUMSUB [channel ...]: nobody.
func pubsubShardNumSub(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	dst = resp.AppendMap(dst, 2, len(args)-2)
	for _, name := range args[2:] {
		dst = resp.AppendInt(resp.AppendBulk(dst, name), 0)
	}
	return dst
}
