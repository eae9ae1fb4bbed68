// Package roster names a proxy's connections to the data backend, and finds the proxies of a
// quorum in the backend's CLIENT LIST. It does no I/O.
//
// A proxy that serves clients has one connection named redlock-proxy:QUORUM:APPLICATION:DIGEST,
// where the digest stands for its patterns. While some of them are pending, ":adding" follows.
// All other connections have the name [Plain], including those of a proxy that is still starting.
package roster

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/internal/clientlist"
)

// Plain is the name of a connection that announces nothing.
const Plain = "redlock-proxy-data"

// ProxyServer is the field "server" in a proxy's reply to HELLO on a connection named [Plain].
// It shows that --data leads to a proxy. INFO cannot, because a proxy forwards it.
const ProxyServer = "redlock-proxy"

// maxIdle is how long a silent proxy counts as serving. The connections of a dead host stay
// listed until TCP keepalive ends them, or for ever.
const maxIdle = 30 * time.Second

// Proxy is what a serving proxy tells the others.
type Proxy struct {
	Quorum, Application, Digest string
	Previous                    string // the digest of the patterns in force, while others are pending
}

// addingSuffix ends the name of a proxy with pending patterns.
const addingSuffix = ":adding"

// Name returns the connection name that announces the proxy.
func (p Proxy) Name() string {
	name := p.prefix() + url.QueryEscape(p.Application) + ":" + p.Digest
	if p.Previous != "" {
		return name + addingSuffix
	}
	return name
}

func (p Proxy) prefix() string { return "redlock-proxy:" + url.QueryEscape(p.Quorum) + ":" }

// Peer is a proxy of the same quorum in a reply to CLIENT LIST.
type Peer struct {
	Address string // of its connection
	Digest  string

	application string // escaped
	adding      bool   // some of its patterns are pending
	serves      bool
}

func (p Proxy) peers(clients string) (peers []Peer) {
	prefix := p.prefix()
	for line := range strings.Lines(clients) {
		if rest, ok := strings.CutPrefix(clientlist.Field(line, "name"), prefix); ok {
			rest, adding := strings.CutSuffix(rest, addingSuffix)
			application, digest, _ := strings.Cut(rest, ":")
			peers = append(peers, Peer{clientlist.Field(line, "addr"), digest, application, adding, serves(line)})
		}
	}
	return peers
}

// Siblings returns the application's proxies in a reply to CLIENT LIST. A silent one has died, or is paused.
func (p Proxy) Siblings(clients string) (serving, silent []Peer) {
	own := url.QueryEscape(p.Application)
	for _, peer := range p.peers(clients) {
		switch {
		case peer.application != own:
		case peer.serves:
			serving = append(serving, peer)
		default:
			silent = append(silent, peer)
		}
	}
	return serving, silent
}

// HasMatch reports whether one of some peers has this proxy's patterns, with none of them pending.
func (p Proxy) HasMatch(peers []Peer) bool {
	return slices.ContainsFunc(peers, func(peer Peer) bool { return peer.Digest == p.Digest && !peer.adding })
}

// FindConflict returns the address of one of some peers that can grant a lock on another side than this proxy, or "".
func (p Proxy) FindConflict(peers []Peer) string {
	if i := slices.IndexFunc(peers, p.differsFrom); i >= 0 {
		return peers[i].Address
	}
	return ""
}

// differsFrom is false for a peer with pending patterns, which knows those that are in force and compares them itself.
func (p Proxy) differsFrom(peer Peer) bool {
	return !peer.adding && peer.Digest != p.Digest && peer.Digest != p.Previous
}

// Peers is the result of [Proxy.Compare]. Its strings are the addresses of connections.
type Peers struct {
	// Differing lists the application's proxies that can grant a lock on another side than this one.
	// It includes silent ones, which may still reach the masters.
	Differing []string
	// Ambiguous is a serving proxy with other patterns that may belong to the same application,
	// because only one of the two has a name.
	Ambiguous string
}

// Compare compares the proxy with those of its quorum in a reply to CLIENT LIST.
func (p Proxy) Compare(clients string) (peers Peers) {
	own := url.QueryEscape(p.Application)
	for _, peer := range p.peers(clients) {
		switch {
		case !p.differsFrom(peer):
		case peer.application == own:
			peers.Differing = append(peers.Differing, peer.Address)
		case (peer.application == "" || own == "") && peer.serves:
			peers.Ambiguous = peer.Address
		}
	}
	return peers
}

func serves(line string) bool {
	seconds, err := strconv.Atoi(clientlist.Field(line, "idle"))
	return err != nil || seconds <= int(maxIdle/time.Second)
}
