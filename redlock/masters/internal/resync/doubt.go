package resync

import "redlock-proxy/redlock/masters/internal/replica"

// dropDoubtful removes the locks that an intact target does not get: disputed ones, and those that
// only a minority of doubted sources holds. It still has every lock that it voted for, and any
// other may be a leftover. backed tells for each key whether a source that is not doubted has a lock.
func (x *resyncer) dropDoubtful(merged []replica.Merged, backed []bool) {
	if !x.Intact || x.guard().Bare() {
		return
	}
	need := x.To.Need()
	for i := range merged {
		if f := &merged[i]; f.Disputed || f.Copies < need && !backed[i] {
			*f = replica.Merged{Key: f.Key, TTL: f.TTL, Record: f.Record, Acceptors: f.Acceptors, Owned: f.Owned}
		}
	}
}
