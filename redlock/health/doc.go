// Package health tells operators whether locks work, what is wrong, and what to do.
//
// Each component reports a [Finding]; [Judge] returns that of the quorum. All findings form one
// [Verdict], from which the status, INFO, readiness, the metrics and the log derive.
//
//	h := health.NewVerdict(health.Judge(masters, 3, 2)).Summary()
//	h.Sentence // Locks work, but no other master may fail: c is down (connection refused).
//	h.Step     // c: start the server, or correct --masters. Do not restart any other master.
//
// The reason why a master does not vote is a [membership.Cause]. Each has its remedy here.
package health
