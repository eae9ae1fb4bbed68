package pubsub

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestNonMembersNeitherFailNorFormAQuorum(t *testing.T) {
	t.Parallel()
	servers := runServers(t, 5)
	b := open(t, servers...)
	b.SetMembers([]int{0, 1, 2})
	servers[0].Kill()
	servers[3].Kill()
	servers[4].Kill()
	subscribe(t, b, Topic{Name: "jobs"}).hears(t, b, "")
	if counts, err := b.Subscribers([]string{"jobs"}, false); counts["jobs"] != 1 || err != nil {
		t.Errorf("two members are up: got %v, %v, want one subscriber", counts, err)
	}

	servers[1].Kill()
	servers[3].Start()
	servers[4].Start()
	awaitSettled(t, b, 2)
	if _, err := publish(b, "jobs", "x"); err == nil || !strings.Contains(err.Error(), "of 3 masters accepted the message, 2 needed") {
		t.Errorf("one member is up: PUBLISH got %v, want no quorum", err)
	}
	if counts, err := b.Subscribers([]string{"jobs"}, false); err == nil {
		t.Errorf("one member is up: got %v, want no quorum", counts)
	}
}

func TestUnlistedMemberCountsAsFailed(t *testing.T) {
	t.Parallel()
	servers := runServers(t, 3)
	b := open(t, servers...)
	b.SetMembers([]int{0, 1, -1})
	subscribe(t, b, Topic{Name: "jobs"}).hears(t, b, "")
	servers[0].Kill()
	if _, err := publish(b, "jobs", "x"); err == nil {
		t.Error("published on one member and one other master")
	}
}

func TestSubscriptionWaitsForThePresentMembers(t *testing.T) {
	played(t, 4, func(t *testing.T, b *Bus) {
		b.SetMembers([]int{0, 1, 2})
		isReady := watchReady(subscribeTo(b, "jobs"))
		answerBatch(t, b.links[0])
		if answerBatch(t, b.links[3]); isReady() {
			t.Fatal("ready on only one member")
		}
		if b.SetMembers([]int{0, 1, 3}); !isReady() {
			t.Error("not ready on two of the new members")
		}
	})
}

func TestGapsAreCountedOverThePresentMembers(t *testing.T) {
	played(t, 4, func(t *testing.T, b *Bus) {
		var gaps atomic.Int32
		b.OnTopicGap(func(func(Topic) bool) { gaps.Add(1) })
		expectGaps := func(when string, want int32) {
			t.Helper()
			if synctest.Wait(); gaps.Load() != want {
				t.Fatalf("%s: got %d gaps, want %d", when, gaps.Load(), want)
			}
		}
		b.SetMembers([]int{0, 1, 2})
		b.links[0].lost("test")
		b.links[3].lost("test")
		expectGaps("a member and a non-member are lost", 0)
		b.SetMembers([]int{0, 1, 3})
		expectGaps("the lost non-member has joined", 1)
		b.links[2].lost("test")
		b.links[2].opened()
		answerBatch(t, b.links[2])
		expectGaps("a non-member has reconnected", 1)
		b.SetMembers([]int{2, 1, 3})
		expectGaps("a lost member was replaced", 2)
	})
}
