package seats

import (
	_ "embed"
	"errors"
	"slices"
	"strings"

	"redlock-proxy/internal/dial"
)

var (
	//go:embed count.lua
	countScript string
	//go:embed list.lua
	listScript string
)

// A query that fails with another error has reached too few servers.
var (
	// ErrDenied says that a server forbids the query or the seats, or lacks a command.
	ErrDenied = errors.New("the proxy's user needs +pubsub and the channels " + Prefix + "*")
	// ErrTooLarge says that a query or its reply would exceed a limit.
	ErrTooLarge = errors.New("limit exceeded")
)

// Query asks one server about subscribers.
type Query struct {
	Commands [][]byte
	// Read takes a reply for each command, none of which is an error.
	Read func(replies []dial.Reply) Tally
}

// Tally is a server's numbers of subscribers.
type Tally map[Group]int64

// Group is the subscribers of a channel behind one proxy, or those without seats if Proxy is empty.
type Group struct {
	Channel string
	Proxy   Presence
}

// Count returns the query for the subscribers of some channels.
func (p Presence) Count(channels []string, shard bool) Query {
	prefix, isShard := p.Carrier("", shard)
	connections := []string{"PUBSUB", subcommand("NUMSUB", isShard)}
	for _, channel := range channels {
		connections = append(connections, prefix+channel)
	}
	return Query{[][]byte{dial.AppendCommand(nil, connections...), p.Command(shard, channels...)}, func(replies []dial.Reply) Tally {
		tally := Tally{}
		counts := replies[0].Elements()
		proxies := p.read(replies[1], len(channels))
		for i, channel := range channels {
			unseated := intAt(counts, 2*i+1)
			for proxy, seated := range proxies {
				tally[Group{channel, proxy}] = seated[i]
				unseated -= p.visible(seated[i])
			}
			tally[Group{Channel: channel}] = max(0, unseated)
		}
		return tally
	}}
}

// Command returns the command that reads the seats of some channels.
func (p Presence) Command(shard bool, channels ...string) []byte {
	args := []string{"EVAL", countScript, "0", Prefix}
	if p == Shared {
		args = []string{"PUBSUB", "NUMSUB"}
	}
	for _, channel := range channels {
		if key := KeyOf(channel, shard); p == Shared {
			args = append(args, p.Names(key, (1<<digits-1)<<1)...)
		} else {
			args = append(args, string(key))
		}
	}
	return dial.AppendCommand(nil, args...)
}

// read returns each proxy's seated subscribers per channel, from the reply to [Presence.Command].
func (p Presence) read(reply dial.Reply, channels int) map[Presence][]int64 {
	elements := reply.Elements()
	if p == Shared {
		seated := make([]int64, channels)
		for i := range channels * digits {
			seated[i/digits] += intAt(elements, 2*i+1) << (i % digits)
		}
		return map[Presence][]int64{Shared: seated}
	}
	proxies := map[Presence][]int64{}
	for _, row := range elements {
		if fields := row.Elements(); len(fields) > channels {
			proxy := Presence(fields[0].Text)
			for _, n := range fields[1:] {
				proxies[proxy] = append(proxies[proxy], n.Int())
			}
		}
	}
	return proxies
}

// visible returns how many of a proxy's seated subscribers the server's own count includes.
func (p Presence) visible(seated int64) int64 {
	if p == Shared {
		return 0
	}
	return min(seated, 1)
}

// List returns the query for the channels that begin like a pattern. The server gets only the
// pattern's literal prefix, because a complex pattern could stall it.
func (p Presence) List(pattern string, shard bool) Query {
	const longestPrefix = 256
	prefix, isShard := p.Carrier("", shard)
	args := []string{"EVAL", listScript, "0", prefix + Prefix, subcommand("CHANNELS", isShard)}
	if start := prefix + pattern[:min(strings.IndexAny(pattern+"*", `*?[\`), longestPrefix)]; start != "" {
		args = append(args, start+"*")
	}
	return Query{[][]byte{dial.AppendCommand(nil, args...)}, func(replies []dial.Reply) Tally {
		tally := Tally{}
		for _, name := range replies[0].Elements() {
			tally[Group{Channel: strings.TrimPrefix(name.Text, prefix)}] = 1
		}
		return tally
	}}
}

// Merge returns the subscribers of each channel, from the tallies of at least a quorum. A group
// has the smallest size that a quorum does not exceed, or the largest if fewer servers know it.
// It is empty if a quorum does not know it. Merging the servers' totals would be wrong: two masters
// can each have one subscriber, but not the same one.
func Merge(tallies []Tally, quorum int) map[string]int64 {
	sizes := map[Group][]int64{}
	for _, tally := range tallies {
		for group, n := range tally {
			sizes[group] = append(sizes[group], n)
		}
	}
	totals := map[string]int64{}
	for group, known := range sizes {
		if len(tallies)-len(known) < quorum {
			slices.Sort(known)
			totals[group.Channel] += known[min(quorum, len(known))-1]
		}
	}
	return totals
}

func subcommand(name string, shard bool) string {
	if shard {
		return "SHARD" + name
	}
	return name
}

func intAt(elements []dial.Reply, i int) int64 {
	if i >= len(elements) {
		return 0
	}
	return elements[i].Int()
}
