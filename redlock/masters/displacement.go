package masters

import "redlock-proxy/redlock/membership"

// displacement remembers a running server whose address has led other proxies to a successor.
// Its own record still admits it, although it lacks the locks that the successor has granted.
// If the other masters lose their records, only this memory keeps it from voting again.
type displacement struct {
	server membership.Identity
	setback
}

// noteDisplacement follows a new status of the master. u.mu is held.
func (u *upstream) noteDisplacement(v *membership.View, s *membership.Status) {
	switch {
	case v.ID == u.displaced.server && s.Serial > u.displaced.serial:
		u.displaced = displacement{}
	case s.Taken && !u.config.Off.Displaced:
		if r, err := u.config.Parse(v.Record); err == nil && r.Own().Identity == v.ID.String() {
			u.displaced = displacement{v.ID, setback{r.Own().Serial, u.clock.Now()}}
		}
	}
}

// apply voids the admission of the displaced server.
func (d *displacement) apply(v *membership.View) {
	if v.ID == d.server {
		d.setback.apply(v, "another server has replaced it at its address")
	}
}
