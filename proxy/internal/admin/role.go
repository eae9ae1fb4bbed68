package admin

import (
	"net"
	"strconv"

	"redlock-proxy/resp"
)

// A proxy is a master without replicas. Some Sentinel clients stay with a former master until it
// calls itself a replica, so a proxy that has lost the name because it serves less does that.

// ReplicaOf returns the address of the master that a client is told of, or "" if this proxy is one.
func (s *Commands) ReplicaOf(c *Client) string {
	if s.cfg.Successor == nil || c.Cluster != nil { // a Cluster lists only masters
		return ""
	}
	return s.cfg.Successor()
}

func role(s *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	host, port, err := net.SplitHostPort(s.ReplicaOf(c))
	if err != nil {
		dst = resp.AppendBulkString(resp.AppendArray(dst, 3), "master")
		return resp.AppendArray(resp.AppendInt(dst, 0), 0)
	}
	number, _ := strconv.ParseInt(port, 10, 64) // discovery has validated it
	dst = appendPair(resp.AppendArray(dst, 5), "slave", host)
	return resp.AppendInt(resp.AppendBulkString(resp.AppendInt(dst, number), "connected"), 0)
}

// roleFields begin INFO's section on replication.
func (s *Commands) roleFields(c *Client) []any {
	host, port, err := net.SplitHostPort(s.ReplicaOf(c))
	if err != nil {
		return []any{"role", "master"}
	}
	return []any{"role", "slave", "master_host", host, "master_port", port, "master_link_status", "up"}
}

// helloRole is the role in the reply to HELLO.
func (s *Commands) helloRole(c *Client) string {
	if s.ReplicaOf(c) == "" {
		return "master"
	}
	return "replica"
}
