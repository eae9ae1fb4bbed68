//go:build linux

package stage

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

	"redlock-proxy/integration/internal/harness"
)

// Gateway gives a master the same address for all proxies, which membership changes need.
// It recognizes a proxy by its password, and hands the connection to that proxy's network.
// Its methods are for one goroutine at a time.
type Gateway struct {
	Addr string

	listener net.Listener // nil while connections are refused
	routes   sync.Map     // *route by password
}

// route is the way from one proxy to the master.
type route struct {
	network *harness.Relay
	held    sync.RWMutex // locked while the link is cut
}

// password identifies a proxy. A master without a password accepts any for the default user.
func password(proxy int) string { return "zone" + strconv.Itoa(proxy) }

func newGateway() (*Gateway, error) {
	port, err := harness.FreePort()
	if err != nil {
		return nil, err
	}
	g := &Gateway{Addr: harness.LocalAddr(port)}
	return g, g.Listen()
}

func (g *Gateway) addRoute(proxy int, network *harness.Relay) {
	g.routes.Store(password(proxy), &route{network: network})
}

// Listen accepts connections again after Refuse.
func (g *Gateway) Listen() (err error) {
	if g.listener, err = net.Listen("tcp", g.Addr); err == nil {
		go g.accept(g.listener)
	}
	return err
}

// Refuse refuses new connections, as the port of a dead server does.
func (g *Gateway) Refuse() {
	if g.listener != nil {
		_ = g.listener.Close()
		g.listener = nil
	}
}

// Hold holds back a proxy's traffic in both directions until resume is called. No byte is
// lost, as when TCP retransmits after a partition.
func (g *Gateway) Hold(proxy int) (resume func()) {
	r, _ := g.routes.Load(password(proxy))
	held := &r.(*route).held
	held.Lock()
	return held.Unlock
}

func (g *Gateway) accept(listener net.Listener) {
	for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
		go g.serve(client)
	}
}

func (g *Gateway) serve(client net.Conn) {
	var handshake bytes.Buffer
	r := g.identify(io.TeeReader(client, &handshake))
	if r == nil {
		_ = client.Close()
		return
	}
	r.network.Serve(&routedConn{Conn: client, input: io.MultiReader(&handshake, client), route: r})
}

// identify reads up to a proxy's password. It returns nil if the connection ends first.
func (g *Gateway) identify(client io.Reader) *route {
	for lines := bufio.NewScanner(client); lines.Scan(); {
		if r, ok := g.routes.Load(strings.TrimSpace(lines.Text())); ok {
			return r.(*route)
		}
	}
	return nil
}

func (r *route) awaitLink() {
	r.held.RLock()
	defer r.held.RUnlock()
}

// routedConn is a proxy's connection, on which nothing passes while its route is held.
type routedConn struct {
	net.Conn
	input io.Reader // begins with the bytes that identified the proxy
	route *route
}

func (c *routedConn) Read(p []byte) (int, error) {
	defer c.route.awaitLink()
	return c.input.Read(p)
}

func (c *routedConn) Write(p []byte) (int, error) {
	c.route.awaitLink()
	return c.Conn.Write(p)
}

// Close returns at once, but the proxy sees it only when the link is up.
func (c *routedConn) Close() error {
	go func() {
		c.route.awaitLink()
		_ = c.Conn.Close()
	}()
	return nil
}
