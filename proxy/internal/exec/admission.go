package exec

import "redlock-proxy/internal/admission"

// AwaitAdmission holds the next command back while a burst occupies the masters. It never
// delays a connection that has not used them. It reports whether the connection is usable.
func (c *Conn) AwaitAdmission() bool {
	q, ok := c.quorum.(interface{ Admission() *admission.Gate })
	if !ok || !q.Admission().Full() {
		return true
	}
	if !c.pipe.Commit() { // earlier replies must not wait
		return false
	}
	q.Admission().Wait()
	return true
}
