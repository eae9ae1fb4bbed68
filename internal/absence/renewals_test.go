package absence_test

import (
	"testing"
	"time"

	"redlock-proxy/internal/absence"
)

// In each case, the lock shows a renewal at the time late. Another proxy had granted it at the time granted.
func TestLateRenewalsDoNotChangeTheAgeOfALock(t *testing.T) {
	const pause = 10 * time.Second // when it begins
	const granted, late = pause + 3*time.Second, pause + 5*time.Second
	const waiting, afterInquiry = pause + 4*time.Second, late // when a command was read
	lock := absence.Lock{Key: "lock", PeerVersion: absence.Version{Time: 2, Proxy: 7}}
	beforePeersWrite := absence.Lock{Key: "lock", PeerVersion: absence.Version{Time: 1, Proxy: 7}}
	for name, tt := range map[string]struct {
		scene      func(own, other absence.Origin)
		want       time.Duration
		isOwnGrant bool
	}{
		"no record": {func(_, _ absence.Origin) {}, late, false},
		"two extensions": {func(own, other absence.Origin) {
			absence.LateExtension(own, lock, late-ms, granted).Record(own, waiting)
			absence.LateExtension(other, lock, late, late-ms).Record(other, waiting)
		}, granted, false},
		"a timely renewal after an extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, granted+ms, granted).Record(own, waiting)
		}, late, false},
		"a peer's write after an extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, beforePeersWrite, late-ms, granted).Record(own, waiting)
		}, late, false},
		"a peer's write after a grant": {func(own, _ absence.Origin) {
			absence.LateGrant(own, beforePeersWrite, late-ms).Record(own, waiting)
		}, late, false},
		"a peer's write between two extensions": {func(own, _ absence.Origin) {
			absence.LateExtension(own, beforePeersWrite, late-2*ms, granted).Record(own, waiting)
			absence.LateExtension(own, lock, late, late-ms).Record(own, waiting)
		}, late - ms, false},
		"a rejected extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late, granted)
		}, late, false},
		"a rejected grant after an extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late, granted).Record(own, waiting)
			absence.LateGrant(own, lock, late+ms)
		}, granted, false},
		"a grant":                       {func(own, _ absence.Origin) { absence.LateGrant(own, lock, late).Record(own, waiting) }, late, true},
		"a grant to another connection": {func(_, other absence.Origin) { absence.LateGrant(other, lock, late).Record(other, waiting) }, late, false},
		"a grant that was read after the inquiry leaves no record": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late-ms, granted).Record(own, waiting)
			absence.LateGrant(own, lock, late).Record(own, afterInquiry)
		}, late, false},
		"nor does an extension of such a grant": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late, late-ms).Record(own, afterInquiry)
		}, late, false},
		"an extension that was read after the inquiry hides no earlier grant": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late, granted).Record(own, afterInquiry)
		}, granted, false},
		"a share after an extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late-ms, granted).Record(own, waiting)
			absence.LateShare(lock, late).Record(own, waiting)
		}, late, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := newSite(2)
			own, other := p[0].connect().In(0), p[0].connect().In(0)
			p[1].keepBusy()
			p[0].pause(4 * time.Second)
			s.run(5 * time.Second)
			tt.scene(own, other)
			if got, isOwnGrant := absence.TimelyRenewal(own, lock, late); got != tt.want || isOwnGrant != tt.isOwnGrant {
				t.Errorf("got %v, %v; want %v, %v", got, isOwnGrant, tt.want, tt.isOwnGrant)
			}
		})
	}
}
