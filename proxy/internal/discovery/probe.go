package discovery

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"

	"redlock-proxy/internal/dial"
)

// A probe is SENTINEL HEARTBEAT token. The token and the certificate to expect come
// from the peer's heartbeat, so no password goes to an address that may have been reused.

// IsProbe reports whether a command is a peer's probe, which needs no other authentication.
func (m *Monitor) IsProbe(args [][]byte) bool {
	isHeartbeat := len(args) == 3 && bytes.EqualFold(args[0], []byte("sentinel")) && bytes.EqualFold(args[1], []byte("heartbeat"))
	return isHeartbeat && subtle.ConstantTimeCompare(args[2], []byte(m.view.Load().Self.Token)) == 1
}

// ProbeReply is the string with which to answer a probe.
func (m *Monitor) ProbeReply() string { return encode(m.view.Load().Self.state) }

// probe asks a peer for its state. A failure counts as silence.
func (m *Monitor) probe(ctx context.Context, p Heartbeat) {
	m.ask(ctx, p, func(_ *dial.Conn, updated Heartbeat) (again bool) {
		m.enqueue(updated)
		return false
	})
}

// ask probes a peer on a new connection, which has a deadline, and passes the updated heartbeat to
// answered. It repeats the probe until one fails, answered returns false, or ctx ends.
func (m *Monitor) ask(ctx context.Context, p Heartbeat, answered func(*dial.Conn, Heartbeat) (again bool)) {
	addr := dial.Addr{Address: p.probeAddr()}
	if p.Certificate != "" {
		addr.TLS = func() *tls.Config { return m.pinned(p.Certificate) }
	}
	raw, err := dial.Open(ctx, &addr)
	if err != nil {
		return
	}
	defer func() { _ = raw.Close() }()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	for conn := (&dial.Conn{Conn: raw}); ; {
		replies, err := conn.Do([]string{"SENTINEL", "HEARTBEAT", p.Token})
		if err != nil || json.Unmarshal([]byte(replies[0].Text), &p.state) != nil || !answered(conn, p) {
			return
		}
	}
}

// pinned accepts only the certificate with the given fingerprint.
func (m *Monitor) pinned(want string) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS12,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return m.clientCertificate(), nil },
		InsecureSkipVerify:   true, // replaced by VerifyConnection
		VerifyConnection: func(s tls.ConnectionState) error {
			if fingerprint(s.PeerCertificates[0].Raw) != want {
				return errors.New("the certificate differs from the one in the peer's heartbeat")
			}
			return nil
		},
	}
}

// clientCertificate is empty unless the probed ports require one: a peer rejects a
// certificate that is valid only for servers, even if certificates are optional.
func (m *Monitor) clientCertificate() *tls.Certificate {
	if m.cfg.TLS != nil && m.cfg.TLS().ClientAuth == tls.RequireAndVerifyClientCert {
		return m.certificate()
	}
	return &tls.Certificate{}
}

// certificate is the probed port's current certificate, or an empty one.
func (m *Monitor) certificate() *tls.Certificate {
	if m.cfg.TLS != nil {
		if own := m.cfg.TLS().Certificates; len(own) > 0 {
			return &own[0]
		}
	}
	return &tls.Certificate{}
}

// fingerprint identifies the leaf of a certificate chain.
func fingerprint(chain ...[]byte) string {
	if len(chain) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(chain[0]))
}
