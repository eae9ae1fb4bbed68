package conf

import (
	"errors"
	"fmt"
)

func (p *parser) checkAccess() {
	if p.ACLFile != "" {
		for _, name := range []string{"requirepass", "requirepass-file", "user"} {
			if p.option(name).given {
				p.fault(p.source("aclfile"), fmt.Errorf("%s is also set; define users and passwords in the ACL file only", p.source(name)))
			}
		}
		return
	}
	if p.RequirePass == "" && p.passFile == "" && p.User != "default" {
		p.fault(p.source("user"), errors.New("needs a password: --requirepass-file or --requirepass"))
	}
	open := p.openAddresses()
	if len(open) > 0 && p.serves() && p.Data != nil && p.Data.Password != "" {
		p.fault(p.source("data"), fmt.Errorf("the data backend has a password, but anyone who can reach %s could use it without one; "+
			"set --requirepass-file, or keep the proxy open with an --aclfile that contains: user default on nopass ~* &* +@all", open[0]))
	}
	for _, address := range open {
		p.warn("no password and protected mode off: anyone who can reach %s can take and release any lock; set --requirepass-file or keep the network trusted", address)
	}
}

// openAddresses returns those at which other machines are served without a password or a certificate.
// A proxy with an ACL file has none, because that file decides.
func (p *parser) openAddresses() (open []string) {
	if p.RequirePass != "" || p.passFile != "" || p.ACLFile != "" || p.ProtectedMode {
		return nil
	}
	if p.Listen != "" && !loopback(p.Listen) {
		open = append(open, p.Listen)
	}
	if p.TLSListen != "" && !p.ClientCertificates && !loopback(p.TLSListen) {
		open = append(open, p.TLSListen)
	}
	if c := p.Cluster; c.Listen != "" && (!c.TLS || !p.ClientCertificates) && !loopback(c.Listen) {
		open = append(open, c.Listen)
	}
	return open
}

// restrictPage keeps the status page on this machine unless other machines can list the keys anyway,
// the page has a password, or the operator has asked for it.
func (p *parser) restrictPage() {
	isPublic := p.MetricsAddr != "" && !loopback(p.MetricsAddr) && p.MetricsPassword == ""
	p.StatusPageLocal = isPublic && len(p.openAddresses()) == 0 && !p.option("status-page").given
}
