package masters

import (
	"testing"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/resp/keyspace"
)

// restartedDuringStall has proxy 0 take {a}lock for 25 ms, and restart that TTL 35 ms later,
// because its reply was held up. Meanwhile a script on two groups stalls in proxy 1, from its
// nth run until the first TTL has ended. check gets the script's first reply.
func restartedDuringStall(e *episode, n int, script *keystore.Task, check func(keyspace.Reply)) {
	holder, restarted := e.proxies[0], false
	run := script.Run
	script.Run = func(keys *keyspace.Keys) any {
		if n--; n == 0 {
			e.isolate(1, 42)
		}
		if n <= 0 {
			keys.Do([][]byte{[]byte("EXISTS"), []byte("{c}undeclared")}, time.Time{})
		}
		return run(keys)
	}
	e.pending++
	script.Done = func(r keystore.Result, err error) {
		if e.pending--; err != nil || !restarted {
			e.fault("the scene did not run as staged: restarted %v, error %v", restarted, err)
			return
		}
		check(r.Reply.([]keyspace.Reply)[0])
	}
	take := scriptTask("SET {a}lock x NX PX 25")
	take.Done = func(late keystore.Result, _ error) {
		e.proxies[1].keys.Do(script)
		e.at(35, func() {
			holder.keys.Renew(late, func(r keystore.Result, err error) { restarted = err == nil && !r.Late(holder.Now()) })
		})
	}
	holder.keys.Do(take)
}

func TestStalledTransactionSeesRestartedTTL(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) {
		// The second run is the first under intents.
		restartedDuringStall(e, 2, scriptTask("SET {a}lock y NX PX 500", "SET {b}other 1"), func(r keyspace.Reply) {
			if r.Kind == keyspace.Status {
				e.fault("a held lock was granted again")
			}
		})
	}))
}

func TestStalledReadSeesRestartedTTL(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) {
		restartedDuringStall(e, 1, scriptTask("GET {a}lock", "GET {b}other"), func(r keyspace.Reply) {
			if string(r.Text) != "x" {
				e.fault("a held lock reads as %q", r.Text)
			}
		})
	}))
}
