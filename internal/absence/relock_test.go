package absence_test

import (
	"testing"
	"time"

	"redlock-proxy/internal/absence"
)

// busyReader reads from a connection whose proxy has just returned from a pause.
type busyReader struct {
	connection
	site        *site
	client      *absence.Client
	latestInput time.Duration
}

func (r *busyReader) InputAge() time.Duration { return r.site.now - r.latestInput }

// read takes a batch of commands, and serves it for some time. more says that further input was read with it.
func (r *busyReader) read(commands int, more bool, serving time.Duration) {
	r.client.Received(commands > 1 || more)
	r.site.run(serving)
	r.client.Served(more)
}

// send lets further input arrive after some time.
func (r *busyReader) send(after time.Duration) {
	r.site.run(after)
	r.latestInput = r.site.now
}

// Each scene follows a pause of 4 s, whose latest input came 500 ms before its end. The scene's last batch has a release.
func TestWhichGrantsAReleaseMustSpare(t *testing.T) {
	const pause, inquiry = 4 * time.Second, 100 * ms
	for name, tt := range map[string]struct {
		scene               func(*busyReader)
		inPause, afterPause bool // it spares a lock that was granted 3 s into the pause, or 2 s after it
	}{
		"alone":                {func(r *busyReader) { r.read(1, false, inquiry) }, false, true},
		"with another command": {func(r *busyReader) { r.read(2, false, inquiry) }, true, true},
		"in the last of many TLS records": {func(r *busyReader) {
			r.read(1, true, inquiry)
			for range 100 {
				r.send(ms)
				r.read(1, true, 0)
			}
			r.read(1, false, 0)
		}, true, false},
		"unread while an earlier command waited": {func(r *busyReader) {
			r.read(1, false, time.Second)
			r.send(0)
			r.read(2, false, 0)
		}, true, false},
		"alone, and read after the inquiry": {func(r *busyReader) {
			r.site.run(inquiry)
			r.read(1, false, 0)
		}, false, false},
		"alone since the start of the pause, and read late": {func(r *busyReader) {
			r.latestInput = r.site.now - pause
			r.site.run(time.Second)
			r.read(1, false, 0)
		}, true, false},
		"with a fresh command, and read after the inquiry": {func(r *busyReader) {
			r.send(inquiry)
			r.read(2, false, 0)
		}, true, false},
		"sent alone after the replies to waiting commands": {func(r *busyReader) {
			r.read(2, false, inquiry)
			r.send(ms)
			r.read(1, false, 0)
		}, false, false},
		"in a transaction, after a fresh read": {func(r *busyReader) {
			r.read(1, false, inquiry) // WATCH
			r.send(ms)
			r.read(1, false, 10*ms) // GET
			r.send(ms)
			r.read(3, false, 0)
		}, false, false},
		"sent with another command when the reader has caught up": {func(r *busyReader) {
			r.read(2, false, inquiry)
			r.send(500 * ms)
			r.read(2, false, 0)
		}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := newSite(2)
			p[1].keepBusy()
			began, r := s.now, &busyReader{site: s, latestInput: s.now + pause - 500*ms}
			r.client = p[0].Accept(r)
			p[0].pause(pause)
			s.run(pause)
			tt.scene(r)
			from, to, waited := absence.RelockPeriod(r.client.In(0), r.client.ReadAt(), r.client.UnreadFor())
			for granted, want := range map[time.Duration]bool{time.Second: false, 3 * time.Second: tt.inPause, pause + 2*time.Second: tt.afterPause} {
				if got := waited && from < began+granted && began+granted < to; got != want {
					t.Errorf("a lock that was granted %v after the start of the pause is spared: got %v, want %v", granted, got, want)
				}
			}
		})
	}
}

func TestLaterPauseDoesNotDateAReleaseFromAnEarlierOne(t *testing.T) {
	s, p := newSite(2)
	p[0].pause(4 * time.Second)
	s.run(2 * time.Second)
	lockCommand(p[1].connect())
	s.run(time.Minute)

	r := &busyReader{site: s}
	r.client = p[0].Accept(r)
	p[0].pause(1600 * ms)
	r.send(1600 * ms)
	r.read(2, false, 100*ms)
	if from, to, waited := absence.RelockPeriod(r.client.In(0), r.client.ReadAt(), r.client.UnreadFor()); waited || p[0].replaced != 1 {
		t.Errorf("after %d replacements, the release spares the locks from %v to %v; want one, and no lock", p[0].replaced, from, to)
	}
}
