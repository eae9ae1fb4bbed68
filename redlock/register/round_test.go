package register

import (
	"testing"

	"redlock-proxy/redlock/register/acceptor"
)

// A proposer that waits retries at once. With split promises that would go on until its deadline.
func TestProposerWaitsOnlyIfAnotherCanHaveAQuorum(t *testing.T) {
	answer := func(done bool) reply {
		return reply{Votes: true, Step: &acceptor.Answer{Held: acceptor.Ours, Done: done}}
	}
	promised, refused, silent := answer(true), answer(false), reply{}
	for name, tt := range map[string]struct {
		replies []reply
		want    bool
	}{
		"refused by a quorum":      {[]reply{promised, refused, refused}, true},
		"refused by all that vote": {[]reply{silent, refused, silent}, true},
		"split":                    {[]reply{promised, refused, silent}, false},
	} {
		rd := round{need: 2, replies: tt.replies, step: acceptor.Step{Kind: acceptor.Prepare, Ballot: acceptor.Ballot{Time: 1}}}
		if got := rd.waits(); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
