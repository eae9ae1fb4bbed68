package cluster

import (
	"fmt"
	"strconv"
	"strings"

	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/resp"
)

// AppendSlots appends the reply to CLUSTER SLOTS.
func (m *Map) AppendSlots(dst []byte, proto int) []byte {
	var entries []byte
	count := 0
	for i := range m.shards {
		s := &m.shards[i]
		host, port := s.hostPort()
		for _, span := range m.shards.spansOf(s) {
			entries = span.appendBounds(resp.AppendArray(entries, 3))
			entries = resp.AppendInt(resp.AppendBulkString(resp.AppendArray(entries, 4), host), port)
			entries = resp.AppendMap(resp.AppendBulkString(entries, nodeID(s.addr)), proto, 0)
			count++
		}
	}
	return append(resp.AppendArray(dst, count), entries...)
}

// AppendShards appends the reply to CLUSTER SHARDS.
func (m *Map) AppendShards(dst []byte, proto int) []byte {
	dst = resp.AppendArray(dst, len(m.shards))
	for i := range m.shards {
		s := &m.shards[i]
		spans := m.shards.spansOf(s)
		dst = resp.AppendArray(resp.AppendBulkString(resp.AppendMap(dst, proto, 2), "slots"), 2*len(spans))
		for _, span := range spans {
			dst = span.appendBounds(dst)
		}
		dst = resp.AppendBulkString(dst, "nodes")
		dst = s.appendNode(resp.AppendArray(dst, 1), proto)
	}
	return dst
}

func (s span) appendBounds(dst []byte) []byte {
	return resp.AppendInt(resp.AppendInt(dst, int64(s.start)), int64(s.end-1))
}

// String has the format of CLUSTER NODES.
func (s span) String() string {
	if s.end-s.start == 1 {
		return strconv.Itoa(s.start)
	}
	return fmt.Sprintf("%d-%d", s.start, s.end-1)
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
	for i := range m.shards {
		s, flags := &m.shards[i], "master"
		if s.addr == m.self {
			flags = "myself,master"
		}
		b.WriteString(s.line(flags))
		for _, span := range m.shards.spansOf(s) {
			b.WriteString(" " + span.String())
		}
		b.WriteString("\n")
	}
	if m.isLeftOut() {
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
