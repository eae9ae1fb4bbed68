package masters

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"redlock-proxy/redlock/membership"
)

// An operator who looks at the locks wants to see more than a quorum's word:
// copies on a minority too, and which master lacks one. So a survey has two steps: the
// first names in alphabetical order, so that all masters are asked for the same ones,
// and then their values and remaining times. What it takes to remember is bounded by
// the number of locks that are asked for, however many there are.

const (
	// SurveyLimit is the largest number of locks that one survey shows.
	SurveyLimit = 10_000
	// surveyNames is how many names of a master are looked at. Of very many those are
	// taken that come first for the master, the same ones every time.
	surveyNames = 2 * SurveyLimit
	// surveyBytes of each value are read: longer ones that begin alike pass for the
	// same.
	surveyBytes = 64 << 10
)

// Survey is what the masters hold in one database, as [Cluster.Survey] saw it.
type Survey struct {
	Locks []SurveyedLock // by key
	More  bool           // there are more that match
	// Masters is their number, Need the quorum, and Answered how many of them
	// were read.
	Masters, Need, Answered int
	// Voting says that those that were read vote. Without a quorum of such, all
	// are read that can be, and no lock counts as held by a majority.
	Voting  bool
	Missing []string // each master that was not read, and why
}

// SurveyedLock is one key.
type SurveyedLock struct {
	Key string
	// Token is the mark of the value that most masters hold. Values is how many
	// different ones there are.
	Token  uint64
	Values int
	// Copies is how many masters hold that value.
	Copies int
	Agreed Agreement
	// TTL is the remaining time: of a lock that a majority holds as its client
	// sees it, otherwise that of the copy that lives longest. It is negative if
	// there is no expiry.
	TTL time.Duration
	// Fence is the fencing number of a lock that a majority holds, 0 if none was asked for.
	Fence int64
	// NoString says that the key holds a list, a hash or the like, which is no lock.
	NoString bool
}

// Agreement is whether a majority of the masters holds the same value.
type Agreement uint8

// The agreements.
const (
	Majority  Agreement = iota // it does
	Undecided                  // it may, together with masters that did not answer, or do not vote
	Minority                   // it cannot: a failed attempt, or one on its way, or what is left of a lock
)

// Survey reads what the masters hold in a database: the first limit keys that
// match, at most [SurveyLimit], or the first of some if there are very many;
// those of the proxies are left out. mark tells values apart, which themselves are not
// kept; it is called from several goroutines.
//
// The masters are read one moment after the other, so a lock that changes hands
// meanwhile may be shown with less copies than it had at any time. A master that
// takes more than twice as long as a quorum is left out. Masters that do not vote
// are not read, unless there is no quorum of those that do. The error says that
// none was read, or that the filter is too long.
func (c *Cluster) Survey(ctx context.Context, db int, f KeyFilter, limit int, mark func(value []byte) uint64) (result Survey, err error) {
	err = c.list(ctx, db, f, func(ctx context.Context, d *database) error {
		voters := d.quorum.Voters()
		s := surveyor{filter: f, limit: min(max(limit, 1), SurveyLimit), mark: mark, voters: voters, ttl: d.quorum.ClientTTL, decided: true}
		view := &keyView{database: d, stage: d.register.Stage()}
		if result, err = s.look(ctx, view.over(d.sources(voters, true))); result.Answered < result.Need {
			s.decided = false
			result, err = s.look(ctx, view.over(d.sources(voters, false)))
		}
		if view.exact = result.More && view.hid.Load(); view.exact { // freezes have displaced keys
			result, err = s.look(ctx, view.over(d.sources(voters, s.decided)))
		}
		return err
	})
	return result, err
}

// surveyor makes one survey.
type surveyor struct {
	filter  KeyFilter
	limit   int
	mark    func(value []byte) uint64
	voters  *membership.Voters
	ttl     func(remaining int64) int64 // see Quorum.ClientTTL
	decided bool                        // only masters that vote are read
}

// look reads the masters and says what they hold.
func (s *surveyor) look(ctx context.Context, masters []source) (Survey, error) {
	keys, more := s.names(ctx, masters)
	copies, why := s.copies(ctx, masters, keys)
	missing := missing(s.voters, why)
	result := Survey{More: more, Masters: len(why), Need: s.voters.Need(), Answered: len(why) - len(missing), Voting: s.decided, Missing: missing}
	if result.Answered == 0 {
		return result, fmt.Errorf("none of %d masters could be read; %s", len(why), strings.Join(missing, "; "))
	}
	for i, key := range keys {
		if l, held := s.judge(key, column(copies, i), len(missing)); held {
			result.Locks = append(result.Locks, l)
		}
	}
	return result, nil
}

// names returns the first names of all masters together. A master that does not tell
// its own is not asked again.
func (s *surveyor) names(ctx context.Context, masters []source) (keys []string, more bool) {
	lists, mores := make([][]string, len(masters)), make([]bool, len(masters))
	for place, err := range readAll(ctx, masters, s.voters.Need(), func(place int, r reader) (err error) {
		lists[place], mores[place], err = firstNames(r, s.filter, s.limit, surveyNames)
		return err
	}) {
		if err != nil {
			masters[place] = func(context.Context, func(reader) error) error { return err }
			continue
		}
		keys, more = append(keys, lists[place]...), more || mores[place]
	}
	slices.Sort(keys)
	if keys = slices.Compact(keys); len(keys) > s.limit {
		keys, more = keys[:s.limit], true
	}
	return keys, more
}

// copies returns what each master holds at the keys, nil for one that was not read,
// and why that was so.
func (s *surveyor) copies(ctx context.Context, masters []source, keys []string) ([][]marked, []error) {
	copies := make([][]marked, len(masters))
	why := readAll(ctx, masters, s.voters.Need(), func(place int, r reader) error {
		var unread error
		err := r.copies(keys, surveyBytes, func(batch []copied) {
			numbers, err := r.numbers(batch)
			unread = cmp.Or(unread, err)
			for i, c := range batch {
				copies[place] = append(copies[place], marked{c.kind, s.mark([]byte(c.value)), c.ttl, numbers[i]})
			}
		})
		return cmp.Or(err, unread)
	})
	for place, err := range why {
		if err != nil {
			copies[place] = nil
		}
	}
	return copies, why
}
