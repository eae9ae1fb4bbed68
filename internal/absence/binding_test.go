package absence_test

import (
	"testing"
	"time"

	"redlock-proxy/internal/absence"
)

// holder is a reader whose connection has acquired a lock a second before its proxy's pause.
type holder struct {
	busyReader
	granted, ttl time.Duration
	byOther      bool // another connection has acquired it instead
}

func (h *holder) Holding(int, []byte, []byte) (absence.Holding, bool) {
	age := h.site.now - h.granted
	return absence.Holding{Age: age, Left: h.ttl - age, TTL: h.ttl, ByOther: h.byOther}, true
}

const bindingPause, bindingInquiry = 4 * time.Second, 100 * ms

// bindAfterPause plays a scene after a pause, whose latest input came 500 ms before its end. It returns
// the binding of a release in the scene's last batch, and when the pause began.
func bindAfterPause(t *testing.T, ttl time.Duration, scene func(*busyReader), before ...func(*holder)) (b absence.Binding, bound bool, began time.Duration) {
	t.Helper()
	s, proxies := newSite(2)
	proxies[1].keepBusy()
	h := &holder{busyReader: busyReader{site: s}, granted: s.now, ttl: ttl}
	h.client = proxies[0].Accept(h)
	s.run(time.Second)
	for _, prepare := range before {
		prepare(h)
	}
	began = s.now
	proxies[0].pause(bindingPause)
	s.run(bindingPause)
	h.latestInput = s.now - 500*ms
	scene(&h.busyReader)
	if late, isLate := absence.AsLate(h.client.In(0), h.client.ReadAt(), h.client.UnreadFor()); isLate {
		b, bound = late.Binding([]byte("job"), nil, true)
	}
	return b, bound, began
}

func alone(r *busyReader) { r.read(1, false, bindingInquiry) }

func TestWhichGrantsABindingExcludes(t *testing.T) {
	const long, endsAfterRelease, endsBeforeRelease = time.Minute, 4700 * ms, 2 * time.Second
	for name, tt := range map[string]struct {
		ttl                       time.Duration
		scene                     func(*busyReader)
		early, late, afterInquiry bool // a grant 3 s or 3.8 s into the pause, or 2 s after it
	}{
		"alone":                  {long, alone, false, false, true},
		"before its lock ends":   {endsAfterRelease, alone, false, true, true},
		"after its lock's end":   {endsBeforeRelease, alone, false, false, false},
		"with another command":   {long, func(r *busyReader) { r.read(2, false, bindingInquiry) }, true, true, true},
		"read after the inquiry": {long, func(r *busyReader) { r.site.run(bindingInquiry); r.read(2, false, 0) }, true, true, true},
		"behind a backlog": {long, func(r *busyReader) {
			r.read(2, true, bindingInquiry)
			r.send(ms)
			r.read(2, false, 0)
		}, true, true, true},
		"with a fresh command": {long, func(r *busyReader) {
			r.read(2, false, bindingInquiry)
			r.send(ms)
			r.read(2, false, 0)
		}, true, true, false},
		"alone after the inquiry": {long, func(r *busyReader) { r.send(bindingInquiry); r.read(1, false, 0) }, false, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			b, bound, began := bindAfterPause(t, tt.ttl, tt.scene)
			for at, want := range map[time.Duration]bool{3 * time.Second: tt.early, 3800 * ms: tt.late, 6 * time.Second: tt.afterInquiry} {
				if got := bound && b.Excludes(began+at); got != want {
					t.Errorf("a grant %v after the pause began: got %v, want %v", at, got, want)
				}
			}
		})
	}
}

func TestALongerTTLCountsAsNewOnlyAfterTheExpiry(t *testing.T) {
	for ttl, want := range map[time.Duration]bool{4700 * ms: true, time.Minute: false} {
		b, _, began := bindAfterPause(t, ttl, func(r *busyReader) { r.read(2, false, bindingInquiry) })
		if at, known := b.Renewed(began+bindingPause, time.Hour); (known && b.Excludes(at)) != want {
			t.Errorf("with an own TTL of %v: got %v, %v; want it to be excluded: %v", ttl, at, known, want)
		}
	}
}

func TestAPoolIsBoundOnlyByADatedRelease(t *testing.T) {
	handOver := func(h *holder) { absence.NoteHandOver(h.client.In(0), []byte("job")) }
	overrun := func(h *holder) {
		ttl := h.ttl
		h.ttl = ms
		handOver(h)
		h.ttl = ttl
	}
	byOther := func(h *holder) { h.byOther = true }
	othersLock := func(h *holder) {
		h.byOther = true
		handOver(h)
		h.byOther = false
	}
	pipelined := func(r *busyReader) { r.read(2, false, bindingInquiry) }
	for name, tt := range map[string]struct {
		before func(*holder)
		scene  func(*busyReader)
		want   bool
	}{
		"alone":                       {handOver, alone, true},
		"pipelined":                   {handOver, pipelined, false},
		"pipelined, after an overrun": {overrun, pipelined, true},

		"alone, on another connection":               {byOther, alone, true},
		"pipelined, on another connection":           {byOther, pipelined, false},
		"pipelined, after another connection's lock": {othersLock, pipelined, true},
	} {
		if _, bound, _ := bindAfterPause(t, time.Minute, tt.scene, tt.before); bound != tt.want {
			t.Errorf("%s: got %v, want %v", name, bound, tt.want)
		}
	}
}

func TestWhichQueuedReleasesAreBound(t *testing.T) {
	for name, tt := range map[string]struct {
		waits                    time.Duration
		byOther, handsOver, want bool
	}{
		"on the acquiring connection": {waits: 2 * time.Second, want: true},
		"after a short wait":          {waits: 1800 * ms},
		"on another connection":       {waits: 2 * time.Second, byOther: true},
		"after a handover":            {waits: 2 * time.Second, handsOver: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, proxies := newSite(1)
			h := &holder{busyReader: busyReader{site: s}, granted: s.now, ttl: time.Minute, byOther: tt.byOther}
			h.client = proxies[0].Accept(h)
			if tt.handsOver {
				absence.NoteHandOver(h.client.In(0), []byte("job"))
			}
			s.run(time.Second)
			arrived := s.now
			s.run(tt.waits)
			var b absence.Binding
			late, bound := absence.AsQueued(h.client.In(0), arrived)
			if bound {
				b, bound = late.Binding([]byte("job"), nil, true)
			}
			if bound != tt.want {
				t.Fatalf("got bound %v, want %v", bound, tt.want)
			}
			if bound && (!b.Excludes(s.now) || b.Excludes(arrived)) {
				t.Errorf("got %+v, want it to exclude a grant at %v, but none at %v", b, s.now, arrived)
			}
		})
	}
}
