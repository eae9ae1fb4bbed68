package cluster

import (
	"fmt"
	"strings"

	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/resp"
)

// AppendSlots appends the reply to CLUSTER SLOTS.
func (m *Map) AppendSlots(dst []byte, proto int) []byte {
	dst = resp.AppendArray(dst, len(m.shards))
	for _, s := range m.shards {
		host, port := s.hostPort()
		dst = s.appendBounds(resp.AppendArray(dst, 3))
		dst = resp.AppendInt(resp.AppendBulkString(resp.AppendArray(dst, 4), host), port)
		dst = resp.AppendMap(resp.AppendBulkString(dst, nodeID(s.addr)), proto, 0)
	}
	return dst
}

// AppendShards appends the reply to CLUSTER SHARDS.
func (m *Map) AppendShards(dst []byte, proto int) []byte {
	dst = resp.AppendArray(dst, len(m.shards))
	for _, s := range m.shards {
		dst = resp.AppendBulkString(resp.AppendMap(dst, proto, 2), "slots")
		dst = resp.AppendBulkString(s.appendBounds(resp.AppendArray(dst, 2)), "nodes")
		dst = s.appendNode(resp.AppendArray(dst, 1), proto)
	}
	return dst
}

func (r Range) appendBounds(dst []byte) []byte {
	return resp.AppendInt(resp.AppendInt(dst, int64(r.start)), int64(r.end-1))
}

func (s *shard) appendNode(dst []byte, proto int) []byte {
	host, port := s.hostPort()
	dst = resp.AppendMap(dst, proto, 7)
	dst = wire.AppendStrings(dst, "id", nodeID(s.addr), "ip", host, "endpoint", host, "role", "master", "health", "online")
	dst = resp.AppendInt(resp.AppendBulkString(dst, "port"), port)
	return resp.AppendInt(resp.AppendBulkString(dst, "replication-offset"), 0)
}

// AppendNodes appends the reply to CLUSTER NODES. A proxy that is left out shows itself as
// failed and without slots, because clients expect a line with "myself".
func (m *Map) AppendNodes(dst []byte, proto int) []byte {
	var b strings.Builder
	for _, s := range m.shards {
		flags := "master"
		if s.addr == m.self {
			flags = "myself,master"
		}
		fmt.Fprintf(&b, "%s %d-%d\n", s.line(flags), s.start, s.end-1)
	}
	if m.own == (Range{}) {
		fmt.Fprintln(&b, (&shard{addr: m.self}).line("myself,master,fail"))
	}
	return resp.AppendVerbatim(dst, proto, "txt", b.String())
}

// line gives the client port as the bus port, since there is no bus.
func (s *shard) line(flags string) string {
	host, port := s.hostPort()
	return fmt.Sprintf("%s %s:%d@%d %s - 0 0 1 connected", nodeID(s.addr), host, port, port, flags)
}

// AppendInfo appends the reply to CLUSTER INFO. The state is "ok" even without a quorum, so
// that clients send their commands and get the error that explains it.
func (m *Map) AppendInfo(dst []byte, proto int) []byte {
	return resp.AppendVerbatim(dst, proto, "txt", fmt.Sprintf("cluster_state:ok\r\n"+
		"cluster_slots_assigned:%[1]d\r\ncluster_slots_ok:%[1]d\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\n"+
		"cluster_known_nodes:%[2]d\r\ncluster_size:%[2]d\r\ncluster_current_epoch:1\r\ncluster_my_epoch:1\r\n", slots, len(m.shards)))
}

// AppendID appends the reply to CLUSTER MYID.
func (m *Map) AppendID(dst []byte, _ int) []byte { return resp.AppendBulkString(dst, nodeID(m.self)) }
