package exec

import "redlock-proxy/redlock/keystore"

// If a migration disconnects a client, its lock may have been granted on the other side too. The client
// releases only that one, so a grant in the register is revoked, as [redlock.Op.Revoke] does for Redlock.

// noteGrants keeps the locks that an answered request has acquired, in case its reply is never delivered.
func (r *request) noteGrants() {
	if r.grants = r.Grants(); r.grants == nil {
		return
	}
	j := r.job
	j.undelivered.Store(r)
	if j.conn.pipe.State().Dead { // Abandon may have been called already
		j.revokeIfMigrated()
	}
}

// revokeIfMigrated is called once the job's reply cannot be delivered. Any goroutine may call it.
func (j *job) revokeIfMigrated() {
	if r := j.undelivered.Swap(nil); r != nil && j.slot.MayHaveMigrated() {
		j.origin.do(j.cmd.DB, j.withOrigin(r.grants.Revocation()), func(keystore.Result, error) {}) // after an error, the locks expire
	}
}
