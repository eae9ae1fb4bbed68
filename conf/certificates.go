package conf

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// CertificateFiles are the paths of PEM files; empty ones are not used.
type CertificateFiles struct {
	Cert, Key string // the own certificate
	CA        string // the authorities to trust
}

// Certificates are what PEM files hold that one end of TLS connections needs.
// They may be read again while connections are made with them: those that
// there are go on, new ones get what is new.
//
// The methods may be called by several goroutines.
type Certificates struct {
	files    CertificateFiles
	readFile func(string) ([]byte, error)
	base     *tls.Config // what does not come from files
	shownTo  string      // see ShownTo

	loading sync.Mutex
	now     atomic.Pointer[loaded]
}

// loaded is what the files held when they were last in order.
type loaded struct {
	content [3][]byte // of Cert, Key and CA
	config  *tls.Config
	expires time.Time // of the own certificate; zero if there is none
}

// fileFault is what is wrong with one of the files; option is the end of the
// name of its flag.
type fileFault struct {
	option string
	err    error
}

func (f *fileFault) Error() string { return f.err.Error() }
func (f *fileFault) Unwrap() error { return f.err }

// ShownTo says at the other end of which connections they are seen: that of
// "clients", of "masters" or of "data".
func (c *Certificates) ShownTo() string { return cmp.Or(c.shownTo, "masters") }

// String says what they are, for the log.
func (c *Certificates) String() string { return "certificates for " + c.ShownTo() }

// Config is what to make the next connection with. It must not be modified.
func (c *Certificates) Config() *tls.Config { return c.now.Load().config }

// Expires is when the own certificate does; zero if there is none.
func (c *Certificates) Expires() time.Time { return c.now.Load().expires }

// Changed reports whether a file holds something else than was loaded.
func (c *Certificates) Changed() bool {
	content, faults := c.read()
	return faults != nil || !slices.EqualFunc(content[:], c.now.Load().content[:], bytes.Equal)
}

// Reload reads the files again. If that fails, or would replace a certificate
// by one that has expired, everything stays as it is.
func (c *Certificates) Reload() error {
	c.loading.Lock()
	defer c.loading.Unlock()
	fresh, faults := c.load()
	if faults != nil {
		return errors.Join(faults...)
	}
	if !fresh.expires.IsZero() && fresh.expires.Before(time.Now()) {
		return fmt.Errorf("%s: the certificate expired at %s", c.files.Cert, fresh.expires.UTC().Format(time.RFC3339))
	}
	c.now.Store(fresh)
	return nil
}

// read reads the files. Each fault is a *fileFault.
func (c *Certificates) read() (content [3][]byte, faults []error) {
	var err error
	for i, f := range [...]struct{ option, path string }{
		{"cert-file", c.files.Cert}, {"key-file", c.files.Key}, {"ca-cert-file", c.files.CA},
	} {
		if f.path == "" {
			continue
		}
		if content[i], err = readPEM(c.readFile, f.path); err != nil {
			faults = append(faults, &fileFault{f.option, err})
		}
	}
	return content, faults
}

// load reads the files and makes the configuration of them. Each fault is a *fileFault.
func (c *Certificates) load() (*loaded, []error) {
	content, faults := c.read()
	if faults != nil {
		return nil, faults
	}
	l := &loaded{content: content, config: c.base.Clone()}
	if c.files.Cert != "" {
		if pair, err := tls.X509KeyPair(content[0], content[1]); err != nil {
			faults = append(faults, &fileFault{"cert-file", fmt.Errorf("%s with %s: %w", c.files.Cert, c.files.Key, err)})
		} else {
			l.config.Certificates, l.expires = []tls.Certificate{pair}, pair.Leaf.NotAfter
		}
	}
	switch pool := x509.NewCertPool(); {
	case c.files.CA == "":
	case !pool.AppendCertsFromPEM(content[2]):
		faults = append(faults, &fileFault{"ca-cert-file", fmt.Errorf("%s contains no PEM certificate", c.files.CA)})
	case c.shownTo == "clients":
		l.config.ClientCAs = pool
	default:
		l.config.RootCAs = pool
	}
	return l, faults
}
