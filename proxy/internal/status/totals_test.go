package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock/register"
)

type resyncedLocks struct{ *locktest.Locks }

func (resyncedLocks) Resyncs() (failures, keys uint64) { return 7, 8 }

func infoFields(j *Journal) map[any]string {
	fields := map[any]string{}
	for pair := range slices.Chunk(j.Redlock(), 2) {
		fields[pair[0]] = fmt.Sprint(pair[1])
	}
	return fields
}

func TestCountersAppearInInfoAndMetrics(t *testing.T) {
	locks := locktest.Three()
	j, s := New(Config{Locks: resyncedLocks{locks}}), &locks.Quorum.Stats
	j.DefaultTTL()
	s.Rounds.Add(2)
	s.SplitRetries.Add(3)
	s.ReadRetries.Add(4)
	s.LateCopies.Add(5)
	s.Coalesced.Add(6)
	info, page := infoFields(j), scrape(t, j)
	for name, want := range map[string]string{
		"default_ttl": "1", "rounds": "2", "split_retries": "3", "read_retries": "4",
		"late_copies": "5", "herded": "6", "resync_failures": "7", "resync_keys": "8",
	} {
		if info[name] != want {
			t.Errorf("INFO %s: got %q, want %s", name, info[name], want)
		}
		if line := "\nredlock_proxy_" + name + "_total " + want + "\n"; !strings.Contains(page, line) {
			t.Errorf("metrics lack %q", line)
		}
	}
}

// twoRegisters has two databases in use.
type twoRegisters struct {
	*locktest.Locks
	registers map[int]*register.Register
}

func (twoRegisters) Databases() []int                              { return []int{0, 5} }
func (l twoRegisters) Register(db int) (*register.Register, error) { return l.registers[db], nil }

func TestRegisterCountersCoverAllDatabases(t *testing.T) {
	locks := twoRegisters{locktest.Three(), map[int]*register.Register{0: {}, 5: {}}}
	for _, r := range locks.registers {
		r.Stats.Operations.Add(1)
		r.Stats.Rounds.Add(4)
		r.Stats.Retries.Add(2)
	}
	j := New(Config{Locks: locks})
	info, page := infoFields(j), scrape(t, j)
	for name, want := range map[string]string{"register_operations": "2", "register_rounds": "8", "register_retries": "4"} {
		if line := "\nredlock_proxy_" + name + "_total " + want + "\n"; info[name] != want || !strings.Contains(page, line) {
			t.Errorf("INFO has %s:%s; want %s there and in the metrics", name, info[name], want)
		}
	}
}

func TestInfoDescribesEachMaster(t *testing.T) {
	info := infoFields(New(Config{Locks: locktest.InAllStates()}))
	for name, want := range map[string]string{
		"master0": ",owed=2,clock_offset_usec=1500000,",
		"master2": ",restoring=1,votes_in_seconds=60,owed=0,clock_offset_usec=0,clock_steps=1,",
	} {
		if !strings.Contains(info[name], want) {
			t.Errorf("%s: got %q, want it to contain %q", name, info[name], want)
		}
	}
}
