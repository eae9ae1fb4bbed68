package admin

import (
	"slices"

	"redlock-proxy/proxy/internal/extension"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// pubsubCommand is PUBSUB.
func pubsubCommand() *Command {
	return withSubs("pubsub",
		&Command{Name: "channels", run: pubsubChannels},
		&Command{Name: "numsub", run: pubsubNumSub},
		&Command{Name: "numpat", run: pubsubNumPat},
		&Command{Name: "shardchannels", run: pubsubChannels},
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
	names := s.topicsFor(args[1]).Channels(func(name string) bool { return fits(name) && r.MayUse(name) })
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
			n = s.topicsFor(args[1]).Subscribers(string(name))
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

// topicsFor returns the channels that a subcommand of PUBSUB asks about.
func (s *Commands) topicsFor(subcommand []byte) Topics {
	if is(subcommand, "shardchannels") || is(subcommand, "shardnumsub") {
		return shardTopics{s.cfg.Topics}
	}
	return s.cfg.Topics
}

// shardTopics shows the shard channels of a [Topics], which need not have any.
type shardTopics struct{ Topics }

func (t shardTopics) Channels(fits func(name string) bool) []string {
	if s, ok := t.Topics.(extension.Sharded); ok {
		return s.ShardChannels(fits)
	}
	return nil
}

func (t shardTopics) Subscribers(channel string) int {
	if s, ok := t.Topics.(extension.Sharded); ok {
		return s.ShardSubscribers(channel)
	}
	return 0
}
