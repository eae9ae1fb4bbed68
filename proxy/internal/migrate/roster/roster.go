// Package roster names a proxy's connections to the data backend, and finds the proxies of a
// quorum in the backend's CLIENT LIST. It does no I/O.
//
// A proxy that serves clients has one connection named redlock-proxy:QUORUM:APPLICATION:DIGEST,
// where the digest stands for its patterns. All other connections have the name [Plain], including
// those of a proxy that is still starting.
package roster

import (
	"net/url"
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
type Proxy struct{ Quorum, Application, Digest string }

// Name returns the connection name that announces the proxy.
func (p Proxy) Name() string { return p.prefix() + url.QueryEscape(p.Application) + ":" + p.Digest }

func (p Proxy) prefix() string { return "redlock-proxy:" + url.QueryEscape(p.Quorum) + ":" }

// Peers is the result of [Proxy.Compare]. Its strings are the addresses of connections.
type Peers struct {
	// Differing lists the application's proxies with other patterns. It includes silent ones,
	// which may still reach the masters.
	Differing []string
	// Conflict is one of those that serves. It is empty if a proxy with the same patterns serves too.
	Conflict string
	// Ambiguous is a serving proxy with other patterns that may belong to the same application,
	// because only one of the two has a name.
	Ambiguous string
}

// Compare compares the proxy with those of its quorum in a reply to CLIENT LIST.
func (p Proxy) Compare(clients string) (peers Peers) {
	prefix := p.prefix()
	own := url.QueryEscape(p.Application)
	matched := false
	for line := range strings.Lines(clients) {
		rest, ok := strings.CutPrefix(clientlist.Field(line, "name"), prefix)
		if !ok {
			continue
		}
		application, digest, _ := strings.Cut(rest, ":")
		switch address := clientlist.Field(line, "addr"); {
		case digest == p.Digest:
			matched = matched || application == own && serves(line)
		case application == own:
			if peers.Differing = append(peers.Differing, address); serves(line) {
				peers.Conflict = address
			}
		case (application == "" || own == "") && serves(line):
			peers.Ambiguous = address
		}
	}
	if matched {
		peers.Conflict = ""
	}
	return peers
}

func serves(line string) bool {
	seconds, err := strconv.Atoi(clientlist.Field(line, "idle"))
	return err != nil || seconds <= int(maxIdle/time.Second)
}
