package absence_test

import (
	"testing"
	"time"

	"redlock-proxy/internal/absence"
)

// In each case, the lock shows a renewal at the time late. Another proxy had granted it at the time granted.
func TestLateRenewalsDoNotChangeTheAgeOfALock(t *testing.T) {
	const granted, late = 3 * time.Second, 5 * time.Second
	lock := absence.Lock{Key: "lock", PeerVersion: absence.Version{Time: 2, Proxy: 7}}
	beforePeersWrite := absence.Lock{Key: "lock", PeerVersion: absence.Version{Time: 1, Proxy: 7}}
	for name, tt := range map[string]struct {
		scene      func(own, other absence.Origin)
		want       time.Duration
		isOwnGrant bool
	}{
		"no record": {func(_, _ absence.Origin) {}, late, false},
		"two extensions": {func(own, other absence.Origin) {
			absence.LateExtension(own, lock, late-ms, granted).Record(own)
			absence.LateExtension(other, lock, late, late-ms).Record(other)
		}, granted, false},
		"a timely renewal after an extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, granted+ms, granted).Record(own)
		}, late, false},
		"a peer's write after an extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, beforePeersWrite, late-ms, granted).Record(own)
		}, late, false},
		"a peer's write after a grant": {func(own, _ absence.Origin) {
			absence.LateGrant(own, beforePeersWrite, late-ms).Record(own)
		}, late, false},
		"a peer's write between two extensions": {func(own, _ absence.Origin) {
			absence.LateExtension(own, beforePeersWrite, late-2*ms, granted).Record(own)
			absence.LateExtension(own, lock, late, late-ms).Record(own)
		}, late - ms, false},
		"a rejected extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late, granted)
		}, late, false},
		"a rejected grant after an extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late, granted).Record(own)
			absence.LateGrant(own, lock, late+ms)
		}, granted, false},
		"a grant":                       {func(own, _ absence.Origin) { absence.LateGrant(own, lock, late).Record(own) }, late, true},
		"a grant to another connection": {func(_, other absence.Origin) { absence.LateGrant(other, lock, late).Record(other) }, late, false},
		"a share after an extension": {func(own, _ absence.Origin) {
			absence.LateExtension(own, lock, late-ms, granted).Record(own)
			absence.LateShare(lock, late).Record(own)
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
