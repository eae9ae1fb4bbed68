package e2e

import "testing"

func TestWaitConfirmsOnlyDecidedLockCommands(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"without a backend", "with a backend"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMasters(t, 3)
			var flags []string
			if name == "with a backend" {
				primary, _ := startReplicated(t)
				flags = dataBackendFlags(primary)
			}
			p := startProxy(t, m, flags...)
			c, writer := dial(t, p.Addr), dial(t, p.Addr)
			expectReplies(t, c, "SET lock:a t NX PX 60000 | WAIT 1 0 | WAIT 2 0", "OK :1 :1")

			m[0].Freeze()
			m[1].Freeze()
			expectReplies(t, c, "SET lock:b t NX PX 60000 | WAIT 1 0; WAIT 1 0", "-UNAVAILABLE :0 :0")
			if flags != nil {
				expectReplies(t, writer, "SET a 1 | SET lock:c t NX PX 60000 | WAIT 1 0; WAIT 1 0; SET a 2 | WAIT 1 0", "OK -UNAVAILABLE :0 :0 OK :1")
			}

			m[0].Thaw()
			m[1].Thaw()
			waitVoting(t, p, m[0])
			waitVoting(t, p, m[1])
			expectReplies(t, c, "SET lock:d t NX PX 60000 | WAIT 1 0", "OK :1")
		})
	}
}

func TestWaitConfirmsLocksIfTheBackendWasNeverReached(t *testing.T) {
	t.Parallel()
	backend := startBackend(t)
	backend.Kill()
	p := startProxy(t, startMasters(t, 3), dataBackendFlags(backend)...)
	expectReplies(t, dial(t, p.Addr), "SET a 1 | WAIT 1 0; SET lock:a t NX PX 60000 | WAIT 1 0", "-LOADING :0 OK :1")
}
