package masters

import (
	"redlock-proxy/internal/invariant"
	"redlock-proxy/redlock/membership"
)

// assertVotes checks a batch whose answers count as votes. u.mu is held.
func (u *upstream) assertVotes(c invariant.Checker, conn *masterConn, end suffix) {
	c.Assert(conn == u.conn, "a vote arrives on the current connection")
	c.Assert(!end.evicted.known || end.evicted.count == u.evicted, "a master that has evicted keys does not vote")
	if u.in == nil { // a test has admitted it without a reconciler
		return
	}
	r, err := u.config.Parse(end.record)
	admission := membership.Admission{Serial: u.check.serial, Identity: conn.facts.id.String()}
	c.Assert(err == nil && r.Own() == admission, "the record behind a vote admits this incarnation")
	c.Assert(err == nil && u.member && r.SetName() == u.in.Set, "a vote comes from a member of the current set")
}

// assertAdmissions checks a decision about who votes, before it takes effect. s.mu is held.
func (s *reconciler) assertAdmissions(c invariant.Checker, views []membership.View, plan *membership.Plan) {
	incarnations := map[string]bool{}
	for i, status := range plan.Statuses {
		v, r := &views[i], s.restoring[i]
		if status.Restored {
			c.Assert(r != nil && r.done != "" && r.good(v), "a readmission follows a complete recovery on the same connection")
			c.Assert(v.Marker != "", "a readmission requires the recovery's marker")
		}
		if status.Serial > 0 {
			c.Assert(v.Open && !status.Lost, "a master that may have lost locks does not vote")
			c.Assert(!incarnations[v.ID.Run], "one server has one vote")
			incarnations[v.ID.Run] = true
		}
	}
}
