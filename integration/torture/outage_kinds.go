//go:build linux

package main

import (
	"slices"
	"time"

	"redlock-proxy/integration/torture/stage"
)

const (
	// imageAge is enough for a master to get a newer stamp, and for the others to list it.
	imageAge = 14 * time.Second
	// restoredTTL outlasts a restore. A delayed restart waits for it.
	restoredTTL = imageAge + 10*time.Second
	// repairTime is enough for repair to spread or remove a copy, and outlasts the resend of a release.
	repairTime = 4 * time.Second
)

type outageKind struct {
	name     string
	restores bool
	script   func(*outage)
}

// outageKinds hold locks for an hour unless a majority is restored, so a needless delayed restart fails.
var outageKinds = []outageKind{
	{"overlapping restarts", false, func(t *outage) {
		t.missReleases()
		t.halt(t.second)
		t.returnInTurn(t.first, t.second)
	}},
	{"overlapping restarts in reverse order", false, func(t *outage) {
		t.missReleases()
		t.halt(t.second)
		t.returnInTurn(t.second, t.first)
	}},
	{"overlapping restarts of all masters", false, func(t *outage) {
		t.missReleases()
		t.halt(slices.Concat(t.second, t.rest))
		t.returnInTurn(slices.Concat(t.rest, t.first), t.second)
	}},
	{"one master restored while all restart", true, (*outage).restoreOne},
	{"majority restored", true, func(t *outage) { t.restore(slices.Concat(t.first, t.second), nil) }},
	{"majority restored, proxies replaced", true, func(t *outage) { t.restore(slices.Concat(t.first, t.second), t.stage.Proxies) }},
	{"all masters restored, one proxy survives", true, func(t *outage) {
		t.restore(t.stage.Masters, t.stage.Proxies[1:])
	}},
	{"all masters restored", true, func(t *outage) { t.restore(t.stage.Masters, nil) }},
}

// missReleases stops the first masters, which then miss both releases and acquires.
func (t *outage) missReleases() {
	t.take(time.Hour)
	t.pause(2 * time.Second)
	t.halt(t.first)
	t.pause(0)
	t.step("locks are released", t.holder.ReleaseHalf)
	t.take(time.Hour)
	t.pause(repairTime)
}

func (t *outage) returnInTurn(early, late []*stage.Master) {
	t.pause(time.Second)
	t.boot(early)
	t.awaitVotes(early)
	t.pause(0)
	t.boot(late)
}

// restoreOne leaves held locks on a minority that was away too. They look like leftovers, but the
// restored master must get them.
func (t *outage) restoreOne() {
	t.saveImages(t.second)
	t.halt(t.first)
	t.take(time.Hour)
	t.pause(imageAge)
	t.halt(t.rest)
	t.each(t.second, "is restored", (*stage.Server).RestoreImage)
	t.returnInTurn(slices.Concat(t.rest, t.first), t.second)
}

// restore puts masters back to a time before some locks were granted, and replaces proxies meanwhile.
func (t *outage) restore(masters []*stage.Master, replaced []*stage.Proxy) {
	t.saveImages(masters)
	t.take(restoredTTL)
	t.pause(imageAge)
	t.each(masters, "is restored", (*stage.Server).RestoreImage)
	t.replace(replaced)
	t.boot(masters)
	t.step("a rival asks for the locks", func() { t.holder.Outlast(votesWithin) })
}

func (t *outage) saveImages(masters []*stage.Master) {
	t.pause(time.Second)
	t.each(masters, "is imaged", (*stage.Server).SaveImage)
}
