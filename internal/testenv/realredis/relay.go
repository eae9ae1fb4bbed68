package realredis

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Relay is a network between a proxy and one server that can lose everything
// without closing anything.
type Relay struct {
	ln       net.Listener
	to       string
	Accepted atomic.Int64  // connections
	ended    chan struct{} // with the test
	// Twist, if not nil, changes what the server says next.
	Twist atomic.Pointer[func(said string) string]

	mu      sync.Mutex
	conns   []net.Conn    // of the proxy, in order
	blocked chan struct{} // nil: open; closed when it opens again
}

// RunRelay begins to relay to an address, with TLS if it is given a configuration.
func RunRelay(t testing.TB, to string, config *tls.Config) *Relay {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if config != nil {
		ln = tls.NewListener(ln, config)
	}
	r := &Relay{ln: ln, to: to, ended: make(chan struct{})}
	t.Cleanup(func() { ln.Close(); close(r.ended) })
	go r.serve()
	return r
}

func (r *Relay) serve() {
	for {
		in, err := r.ln.Accept()
		if err != nil {
			return
		}
		r.Accepted.Add(1)
		out, err := net.Dial("tcp", r.to)
		if err != nil {
			in.Close()
			continue
		}
		r.mu.Lock()
		r.conns = append(r.conns, in)
		r.mu.Unlock()
		go r.carry(in, out, &r.Twist)
		go r.carry(out, in, &atomic.Pointer[func(string) string]{})
	}
}

func (r *Relay) carry(to, from net.Conn, twist *atomic.Pointer[func(string) string]) {
	defer to.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if wait := r.state(); wait != nil {
			select { // what was read is lost
			case <-wait:
			case <-r.ended:
			}
			return
		}
		said := buf[:n]
		if f := twist.Swap(nil); f != nil {
			said = []byte((*f)(string(said)))
		}
		if _, werr := to.Write(said); err != nil || werr != nil {
			return
		}
	}
}

// Say tells the proxy something that the server did not, over the newest connection
// or one so many before.
func (r *Relay) Say(before int, what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	io.WriteString(r.conns[len(r.conns)-1-before], what)
}

func (r *Relay) state() chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.blocked
}

// Block loses everything from now on, …
func (r *Relay) Block() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocked = make(chan struct{})
}

// … until Unblock.
func (r *Relay) Unblock() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.blocked != nil {
		close(r.blocked)
		r.blocked = nil
	}
}

// SelfSigned is a certificate for 127.0.0.1, and who trusts it.
func SelfSigned(t testing.TB) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool
}

// OpenNew lets new connections through; the old ones stay as they are.
func (r *Relay) OpenNew() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.blocked = nil
}

// Addr is where the proxy is to connect to.
func (r *Relay) Addr() string { return r.ln.Addr().String() }
