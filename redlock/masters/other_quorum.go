package masters

import (
	_ "embed"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/membership"
)

//go:embed other_quorum.lua
var otherQuorumScript string

func (s serverIO) findOtherQuorum() bool { return s.p.u.findOtherQuorum(s.p.conn) }

func (u *upstream) findOtherQuorum(conn *masterConn) (found bool) {
	if u.db != 0 {
		return false
	}
	replies, _, err := conn.exchange(dial.AppendCommand(nil, "EVAL", otherQuorumScript, "0", membership.OwnKeys, u.config.Name), 1, false)
	name, _ := dial.Cut(replies)
	if err != nil || name.IsError() {
		return false // the master's keys still prevent a bootstrap
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	conn.facts.otherQuorum = name.Text
	return name.Text != ""
}
