package redlock

import "testing"

func TestDeleteOfALockWhoseQuorumIncludesADeadMaster(t *testing.T) {
	absent := func(h *handDriven, _ GrantID) { h.absent(1) }
	for name, c := range map[string]struct {
		hinted  bool
		second  func(h *handDriven, read GrantID) // answers for master 1
		deleted bool
	}{
		"no other copy":        {true, absent, true},
		"contenders come, go":  {true, func(h *handDriven, read GrantID) { h.hasGrant(1, grantY+read) }, true},
		"granted elsewhere":    {false, absent, false},
		"another grant stays":  {true, func(h *handDriven, _ GrantID) { h.hasGrant(1, grantY) }, false},
		"a copy without an ID": {true, func(h *handDriven, _ GrantID) { h.holds(1, "b") }, false},
		"a contender stays long": {true, func(h *handDriven, _ GrantID) {
			if h.now < handTimeout*9/10 {
				h.hasGrant(1, grantY)
			} else {
				h.absent(1)
			}
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			h, id := newHandDriven(t, 3), grantX
			if c.hinted {
				id = h.grant()
			}
			h.masters[2].down = "connection refused"
			op := h.start(Swap{Key: []byte("k"), Other: Leaf{Effect: Delete}, Wrong: Leaf{Effect: Delete}})
			deleted := false
			for read := GrantID(0); h.done == 0; read++ {
				if len(h.masters[0].calls) == 0 {
					h.pass(handTimeout / 200)
					continue
				}
				if s := h.masters[1].calls[0].Table; classify(s) != classRead && s.ID != id {
					t.Fatalf("the delete names grant %d, want %d", s.ID, id)
				}
				deleted = h.hasGrant(0, id)
				c.second(h, read)
			}
			if out := op.Outcome; deleted != c.deleted || out.Applied != c.deleted || (out.Err == nil) != c.deleted {
				t.Errorf("deleted %v with outcome %+v, want %v", deleted, out, c.deleted)
			}
		})
	}
}
