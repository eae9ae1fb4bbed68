package admin

import (
	"context"

	"redlock-proxy/proxy/internal/cluster"
	"redlock-proxy/resp"
)

// errNoShardChannels makes Redisson use SUBSCRIBE and PUBLISH. If its probe succeeded, it would use
// shard channels, whose messages are lost while a data backend is down.
const errNoShardChannels = "ERR PUBSUB SHARDNUMSUB is disabled on the Cluster port (harmless if the client only probes for shard channels)"

// clusterCommand is CLUSTER.
func clusterCommand() *Command {
	cmd := withSubs("cluster",
		&Command{Name: "slots", run: fromMap((*cluster.Map).AppendSlots)},
		&Command{Name: "shards", run: fromMap((*cluster.Map).AppendShards)},
		&Command{Name: "nodes", run: fromMap((*cluster.Map).AppendNodes)},
		&Command{Name: "info", run: fromMap((*cluster.Map).AppendInfo)},
		&Command{Name: "myid", run: fromMap((*cluster.Map).AppendID)},
		&Command{Name: "keyslot", run: onClusterPort(keySlot)},
		&Command{Name: "help", run: onClusterPort(help(
			"CLUSTER SLOTS | SHARDS | NODES | INFO | MYID | KEYSLOT key",
			"The nodes are the live proxies. Each of them serves every key."))},
	)
	cmd.run = onClusterPort(cmd.run)
	return cmd
}

// onClusterPort answers as a standalone server on other ports.
func onClusterPort(run handler) handler {
	return func(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
		if c.Cluster == nil {
			return c.appendError(dst, args, errNoCluster)
		}
		return run(s, c, args, dst)
	}
}

func fromMap(reply func(m *cluster.Map, dst []byte, proto int) []byte) handler {
	return onClusterPort(func(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte {
		return reply(c.Cluster.Map(), dst, c.Proto)
	})
}

func keySlot(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	return resp.AppendInt(dst, int64(cluster.Slot(args[2])))
}

func pubsubShardNumSub(s *Commands, c *Client, args [][]byte) Later {
	if c.Cluster != nil {
		reply := c.appendError(nil, args, errNoShardChannels)
		return func(_ context.Context, dst []byte) []byte { return append(dst, reply...) }
	}
	return pubsubNumSub(s, c, args)
}
