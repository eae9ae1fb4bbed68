package redlock

import (
	"testing"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/internal/timing"
)

// fencingMaster is one master's side of the requests for a lock's fencing token.
type fencingMaster struct {
	Master
	clock Clock

	roundTrip time.Duration // as measured
	delay     time.Duration // of each answer
	lacksLock time.Duration // until then
	down      string
	floor     int64 // that a new token must exceed
	token     int64
}

func (m *fencingMaster) RoundTrip() (time.Duration, bool) { return m.roundTrip, m.down == "" }
func (m *fencingMaster) Down() string                     { return m.down }

func (m *fencingMaster) Fence(n Numbering, answer func(Numbered)) {
	m.clock.AfterFunc(m.delay+time.Microsecond, func() { answer(m.execute(n)) })
}

func (m *fencingMaster) execute(n Numbering) Numbered {
	switch {
	case m.down != "":
		return Numbered{Reason: m.down}
	case m.clock.Now() < m.lacksLock:
		return Numbered{Votes: true}
	case m.token != 0 && !n.Anew:
	case n.Number <= m.floor:
		return Numbered{Votes: true, Mine: true, Number: m.floor}
	default:
		m.token, m.floor = n.Number, n.Number
	}
	return Numbered{Votes: true, Mine: true, Given: true, Number: m.token}
}

const fencingWall = 1000

func newFencingQuorum(t *testing.T, at stage.Stage, masters *[3]fencingMaster) *handDriven {
	h := newHandDriven(t, len(masters))
	h.q.times, h.q.wall = timing.For(0), func() int64 { return fencingWall }
	h.q.SetStage(func() stage.Stage { return at })
	for i := range masters {
		masters[i].Master, masters[i].clock = h.masters[i], h
		h.q.masters[i] = &masters[i]
	}
	return h
}

func TestWhenRedlockReturnsAFencingToken(t *testing.T) {
	const far, register = 150 * time.Millisecond, 0
	for name, tt := range map[string]struct {
		at      stage.Stage
		masters [3]fencingMaster
		want    int64
	}{
		"all store it":             {stage.Unified, [3]fencingMaster{}, fencingWall},
		"one is distant":           {stage.Unified, [3]fencingMaster{2: {roundTrip: far, delay: far}}, fencingWall},
		"one gets the lock late":   {stage.Unified, [3]fencingMaster{2: {lacksLock: time.Millisecond}}, fencingWall},
		"earlier tokens are ahead": {stage.Unified, [3]fencingMaster{{floor: 5000}, {floor: 5000}, {floor: 6000}}, 6001},
		"one is silent":            {stage.Unified, [3]fencingMaster{2: {delay: far}}, register},
		"one is down":              {stage.Unified, [3]fencingMaster{2: {down: "down"}}, register},
		"one lacks the lock":       {stage.Unified, [3]fencingMaster{2: {lacksLock: time.Hour}}, register},
		"one has another token":    {stage.Unified, [3]fencingMaster{{token: 7}, {token: 7}, {}}, register},
		"one is down in format 3":  {stage.Split, [3]fencingMaster{2: {down: "down"}}, fencingWall},
		"one is down in a drain":   {stage.Draining, [3]fencingMaster{2: {down: "down"}}, fencingWall},
	} {
		t.Run(name, func(t *testing.T) {
			h := newFencingQuorum(t, tt.at, &tt.masters)
			got := int64(-1)
			h.q.Fence([]byte("k"), []byte("mine"), false, func(n int64, err error) {
				if got = n; err != nil {
					t.Error(err)
				}
			})
			if h.pass(2 * far); got != tt.want {
				t.Errorf("got %d, want %d", got, tt.want)
			}
		})
	}
}

func TestWhereAFencedAcquireStarts(t *testing.T) {
	const far = 150 * time.Millisecond
	for name, tt := range map[string]struct {
		at           stage.Stage
		masters      [3]fencingMaster
		wantRegister bool
	}{
		"all are near":           {stage.Unified, [3]fencingMaster{}, false},
		"the quorum is distant":  {stage.Unified, [3]fencingMaster{1: {roundTrip: far}, 2: {roundTrip: 2 * far}}, false},
		"one is distant":         {stage.Unified, [3]fencingMaster{2: {roundTrip: far}}, true},
		"one is down":            {stage.Unified, [3]fencingMaster{2: {down: "down"}}, true},
		"one is down in a drain": {stage.Draining, [3]fencingMaster{2: {down: "down"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newFencingQuorum(t, tt.at, &tt.masters)
			op := &Op{Swap: acquireOf("a"), Unified: true}
			if h.q.needsRegister(op) {
				t.Error("an acquire without a fencing token starts in the register")
			}
			op.Swap.Fenced = true
			if got := h.q.needsRegister(op); got != tt.wantRegister {
				t.Errorf("starts in the register: got %v, want %v", got, tt.wantRegister)
			}
		})
	}
}
