package conf

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// setTLSPort takes a port, or host:port.
func (p *parser) setTLSPort(s string) error {
	if _, err := strconv.Atoi(s); err == nil {
		p.tlsPort = s
		return checkPort(s)
	}
	if parsed(&p.tlsPort, address)(s) != nil {
		return fmt.Errorf("%q is neither a port nor host:port, like 6379 or 0.0.0.0:6379", s)
	}
	return nil
}

// protocols takes the versions that are left of TLS, in Redis's spelling.
func protocols(s string) (versions []uint16, err error) {
	for _, word := range readList(s, wordEnd) {
		switch strings.ToLower(word) {
		case "tlsv1.2":
			versions = append(versions, tls.VersionTLS12)
		case "tlsv1.3":
			versions = append(versions, tls.VersionTLS13)
		case "tlsv1", "tlsv1.1":
			return nil, fmt.Errorf("%s is insecure; use TLSv1.2 or TLSv1.3", word)
		default:
			return nil, fmt.Errorf("%q is neither TLSv1.2 nor TLSv1.3", word)
		}
	}
	if len(versions) == 0 {
		return nil, errors.New("names no version; write TLSv1.2, TLSv1.3 or both")
	}
	return versions, nil
}

// finishTLS makes what the TLS listener needs.
func (p *parser) finishTLS() {
	if p.tlsPort == "0" || p.tlsPort == "" {
		p.unused("without --tls-port", "tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-auth-clients", "tls-protocols")
		if p.Listen == "" && p.UnixSocket == "" {
			p.fault(p.source("listen"), errors.New("off requires --tls-port or --unixsocket, or clients cannot connect"))
		}
		return
	}
	p.TLSListen = p.onListenHost(p.tlsPort)
	c := &Certificates{files: p.tlsFiles, readFile: p.readFile, shownTo: "clients", base: p.listenerTLS()}
	switch {
	case p.tlsFiles.Cert == "":
		p.fault(p.source("tls-port"), errors.New("needs --tls-cert-file and --tls-key-file"))
	case p.tlsFiles.CA == "" && p.tlsAuthClients != "no":
		p.fault(p.source("tls-auth-clients"), fmt.Errorf("%s needs --tls-ca-cert-file to verify client certificates; set --tls-auth-clients no if clients have none", p.tlsAuthClients))
	case p.loadCertificates(c, "tls-"):
		p.TLS = c
		p.ClientCertificates = p.tlsAuthClients == "yes"
		if p.tlsAuthClients == "no" {
			p.unused("with --tls-auth-clients no", "tls-ca-cert-file")
		}
	}
}

// setClientAuth takes a boolean or "optional".
func (p *parser) setClientAuth(s string) error {
	if on, err := yesNo(s); err == nil {
		s = map[bool]string{true: "yes", false: "no"}[on]
	}
	return oneOf(&p.tlsAuthClients, "yes", "no", "optional")(s)
}

// listenerTLS is what the files do not say. Session tickets save a client that
// connects again half of the handshake, but would let one in by a certificate
// that has been looked at earlier.
func (p *parser) listenerTLS() *tls.Config {
	c := &tls.Config{MinVersion: slices.Min(p.tlsProtocols), MaxVersion: slices.Max(p.tlsProtocols)}
	switch p.tlsAuthClients {
	case "yes":
		c.ClientAuth, c.SessionTicketsDisabled = tls.RequireAndVerifyClientCert, true
	case "optional":
		c.ClientAuth, c.SessionTicketsDisabled = tls.VerifyClientCertIfGiven, true
	}
	return c
}

// mastersTLS is what rediss:// masters start from. There is no way to skip
// verification: who can impersonate a master can forge votes.
func (p *parser) mastersTLS() *Certificates {
	c := &Certificates{files: p.mastersTLSFiles, readFile: p.readFile, base: &tls.Config{MinVersion: tls.VersionTLS12}}
	p.loadCertificates(c, "masters-tls-")
	return c
}

// loadCertificates loads c for the first time, and reports what is wrong under
// the flags that begin with prefix.
func (p *parser) loadCertificates(c *Certificates, prefix string) (ok bool) {
	switch cert, key := prefix+"cert-file", prefix+"key-file"; {
	case c.files.Cert != "" && c.files.Key == "":
		p.fault(p.source(cert), fmt.Errorf("needs --%s too", key))
		return false
	case c.files.Key != "" && c.files.Cert == "":
		p.fault(p.source(key), fmt.Errorf("needs --%s too", cert))
		return false
	}
	first, faults := c.load()
	for _, err := range faults {
		f, _ := errors.AsType[*fileFault](err)
		p.fault(p.source(prefix+f.option), f.err)
	}
	if faults != nil {
		return false
	}
	c.now.Store(first)
	if t := first.expires; !t.IsZero() && t.Before(time.Now()) {
		p.warn("%s: the certificate in %s expired at %s", p.source(prefix+"cert-file"), c.files.Cert, t.UTC().Format(time.RFC3339))
	}
	return true
}

// Certificates are those that are in use.
func (c *Config) Certificates() (all []*Certificates) {
	for _, one := range []*Certificates{c.TLS, c.MastersTLS, c.dataTLS} {
		if one != nil {
			all = append(all, one)
		}
	}
	return all
}

// HealthcheckTLS is what the healthcheck connects with: nil if there is a port
// without TLS. The certificate is right if it is the one that is configured,
// whatever names are in it.
func (c *Config) HealthcheckTLS() *tls.Config {
	if c.Listen != "" || c.TLS == nil || isSocket(c.Address()) {
		return nil
	}
	own := c.TLS.Config().Certificates
	config := &tls.Config{
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if !bytes.Equal(state.PeerCertificates[0].Raw, own[0].Certificate[0]) {
				return errors.New("the server certificate does not match --tls-cert-file")
			}
			return nil
		},
	}
	if c.ClientCertificates { // an optional one is verified too, and may be valid only for servers
		config.Certificates = own
	}
	return config
}
