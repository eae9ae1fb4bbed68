package pubsub

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/seats"
	"redlock-proxy/internal/wait"
)

// These bounds keep surveys from crowding out publications, and from stalling a master.
const (
	maxSurveys        = 64 // at once
	maxSurveyChannels = 32
	maxSurveyBytes    = 256 << 10 // of channel names
)

// tiePatience is how long a quorum that disagrees waits for the other masters. Without their
// answers, the larger count wins.
const tiePatience = 100 * time.Millisecond

// Subscribers counts the subscribers of channels or shard channels on all
// proxies. It includes everyone whom a quorum had before the call and who stays, and may include
// some who are coming or going. It fails unless a quorum answers. A [Local] bus counts nobody.
func (b *Bus) Subscribers(channels []string, shard bool) (map[string]int64, error) {
	longest, all := 1, map[string]int64{}
	for _, name := range channels {
		longest = max(longest, len(name))
	}
	if longest > maxSurveyBytes {
		return nil, fmt.Errorf("%w: a channel name is longer than %d KiB", seats.ErrTooLarge, maxSurveyBytes>>10)
	}
	for some := range slices.Chunk(channels, min(maxSurveyChannels, maxSurveyBytes/longest)) {
		counts, err := b.survey(b.presence.Count(some, shard))
		if err != nil {
			return nil, err
		}
		maps.Copy(all, counts)
	}
	return all, nil
}

// Channels lists the channels that have [Bus.Subscribers], in no order. The caller has to filter
// them, because only the pattern's literal prefix applies.
func (b *Bus) Channels(pattern string, shard bool) ([]string, error) {
	b.listing.Lock()
	defer b.listing.Unlock()
	found, err := b.survey(b.presence.List(pattern, shard))
	return slices.Collect(maps.Keys(found)), err
}

// survey merges the answers of at least a quorum, after this proxy's own changes have reached one.
func (b *Bus) survey(query seats.Query) (map[string]int64, error) {
	if len(b.links) == 0 {
		return map[string]int64{}, nil
	}
	b.begin()
	b.surveys <- struct{}{}
	defer func() { <-b.surveys }()
	b.mu.Lock()
	m, interrupted := b.members, b.quorumInterrupted(b.now())
	b.mu.Unlock()
	listed := slices.DeleteFunc(slices.Clone(m), func(l *link) bool { return l.addr == nil })
	if interrupted || len(listed) < m.need() {
		return nil, errors.New("the pub/sub connections are interrupted")
	}
	synced := make(chan struct{})
	b.await(b.presenceTopic(), &b.version, func(string) { close(synced) })
	<-synced
	s := &survey{Query: query, answers: make(chan answer, len(m))}
	defer s.ended.Store(true)
	send(s, listed)
	tallies, err := s.collect(len(listed), m.need())
	return seats.Merge(tallies, m.need()), err
}

// survey is the request for a query.
type survey struct {
	seats.Query
	answers chan answer // has room for all members
	ended   atomic.Bool
}

type answer struct {
	replies []dial.Reply
	err     error
}

func (s *survey) size() int { return len(s.Commands[0]) } // the others have no channel names

func (s *survey) appendTo(commands []byte, _ *link) ([]byte, int) {
	if s.ended.Load() {
		return commands, 0
	}
	return append(commands, slices.Concat(s.Commands...)...), len(s.Commands)
}

func (s *survey) missed(l *link, why string) {
	s.answers <- answer{err: fmt.Errorf("%s: %s", l.addr.Address, why)}
}

func (s *survey) answered(l *link, replies string) {
	var a answer
	l.bus.mu.Lock()
	if l.seatless != "" { // then it refuses the seats of other proxies too
		a.err = l.refusal(l.seatless)
	}
	l.bus.mu.Unlock()
	for range s.Commands {
		var r dial.Reply
		if r, replies = dial.Cut(replies); r.Kind != '*' {
			a.err = cmp.Or(a.err, l.refusal(r.Text))
		}
		r.Text = strings.Clone(r.Text)
		a.replies = append(a.replies, r)
	}
	s.answers <- a
}

// refusal converts a master's error reply.
func (l *link) refusal(text string) error {
	switch sentence := dial.Sentence(text); dial.ErrorCode(text) {
	case "NOPERM", "ERR":
		return fmt.Errorf("%w; %s: %.200s", seats.ErrDenied, l.addr.Address, sentence)
	case "TOOLARGE":
		return fmt.Errorf("%w: %s", seats.ErrTooLarge, strings.TrimPrefix(sentence, "TOOLARGE "))
	default:
		return fmt.Errorf("%s: %s", l.addr.Address, sentence)
	}
}

// collect returns the tallies of at least a quorum, or the error that ruled a quorum out.
func (s *survey) collect(masters, need int) (tallies []seats.Tally, _ error) {
	late, timeout := wait.Expired(publishTimeout)
	defer timeout.Stop()
	for failed := 0; failed+len(tallies) < masters; {
		select {
		case <-late:
			if len(tallies) < need {
				return nil, fmt.Errorf("no answer for %v", publishTimeout)
			}
			return tallies, nil
		case a := <-s.answers:
			if a.err != nil {
				if failed++; failed > masters-need {
					return nil, a.err
				}
			} else if tallies = append(tallies, s.Read(a.replies)); len(tallies) == need {
				if !slices.ContainsFunc(tallies[1:], func(t seats.Tally) bool { return !maps.Equal(t, tallies[0]) }) {
					return tallies, nil
				}
				late, _ = wait.Expired(tiePatience) // it is too short to be worth stopping
			}
		}
	}
	return tallies, nil
}
