package proxy

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/seats"
	"redlock-proxy/redlock/pubsub"
)

// allTopics answers PUBSUB for all proxies. Subscribers are on both sides, but their proxy may
// have lost one, and the data backend may have direct clients. So the larger answer wins.
type allTopics struct {
	*hub
	srv *Server
}

// sideAnswer is the reply of the masters or of the data backend.
type sideAnswer[T any] struct {
	value T
	err   error
	cause fault.Cause // of an outage of this side
}

var errNoSide = errors.New("this side has no such channels")

// askSides asks the masters and the data backend concurrently.
func askSides[T any](h *hub, shard bool, ask func(*pubsub.Bus) (T, error)) (masters, backend sideAnswer[T]) {
	masters, backend = sideAnswer[T]{err: errNoSide, cause: fault.NoQuorum}, sideAnswer[T]{err: errNoSide, cause: fault.Backend}
	var asking sync.WaitGroup
	if h.data != nil {
		asking.Go(func() { backend.value, backend.err = ask(h.data) })
	}
	if h.onMasters(pubsub.Topic{Shard: shard}) {
		masters.value, masters.err = ask(h.bus)
	}
	asking.Wait()
	return masters, backend
}

// unable reports whether the side would not answer even if it were healthy.
func (a sideAnswer[T]) unable() bool {
	return errors.Is(a.err, errNoSide) || errors.Is(a.err, seats.ErrDenied)
}

func (a sideAnswer[T]) failure() *fault.Error {
	switch {
	case a.unable():
		return fault.New(fault.Unsupported, "ERR redlock-proxy: cannot count the subscribers of all proxies: "+a.err.Error())
	case errors.Is(a.err, seats.ErrTooLarge):
		return fault.New(fault.Limit, "ERR redlock-proxy: PUBSUB "+a.err.Error())
	case a.cause == fault.Backend:
		return fault.New(fault.Backend, "LOADING redlock-proxy: data backend did not answer PUBSUB: "+a.err.Error())
	}
	return fault.Undecided(fmt.Errorf("PUBSUB: too few masters answered; %w", a.err))
}

// AllSubscribers needs the answer of the side that delivers a channel's messages, because only an
// outage of that side is certain to disconnect its subscribers. The other side stands in if
// permissions are missing. Clients probe with SHARDNUMSUB, so that falls back to the local count.
func (t allTopics) AllSubscribers(channels []string, shard bool) ([]int64, *fault.Error) {
	masters, backend := askSides(t.hub, shard, func(b *pubsub.Bus) (map[string]int64, error) { return b.Subscribers(channels, shard) })
	counts, onMasters := make([]int64, len(channels)), t.srv.topicsOnMasters()
	for i, name := range channels {
		topic := pubsub.Topic{Name: name, Shard: shard}
		delivering, other := backend, masters
		if onMasters(topic) {
			delivering, other = masters, backend
		}
		if excused := delivering.unable() && (other.err == nil || shard); delivering.err != nil && !excused {
			return nil, delivering.failure()
		}
		counts[i] = max(int64(t.count(topic)), masters.value[name], backend.value[name])
	}
	return counts, nil
}

// AllChannels needs the answer of one side. It lists only local channels if neither is permitted to answer.
func (t allTopics) AllChannels(pattern string, shard bool) ([]string, *fault.Error) {
	masters, backend := askSides(t.hub, shard, func(b *pubsub.Bus) ([]string, error) { return b.Channels(pattern, shard) })
	neitherAnswered := masters.err != nil && backend.err != nil
	for _, side := range []sideAnswer[[]string]{masters, backend} {
		if errors.Is(side.err, seats.ErrTooLarge) || neitherAnswered && !side.unable() {
			return nil, side.failure()
		}
	}
	return slices.Concat(t.channels(shard, func(string) bool { return true }), masters.value, backend.value), nil
}
