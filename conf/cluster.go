package conf

import (
	"cmp"
	"errors"
	"time"
)

// Cluster configures the port for Redis Cluster clients.
type Cluster struct {
	Listen   string // empty: off
	Announce string // the address given out for this port; empty: detected
	Name     string // proxies with the same name form a cluster
	TLS      bool
}

// clusterDrainTime lets clients that poll every five seconds move before connections close.
const clusterDrainTime = 10 * time.Second

func clusterOptions(p *parser) []*option {
	const g = "Cluster"
	c := &p.Cluster
	return []*option{
		{group: g, name: "cluster-listen", arg: "host:port", set: p.orPort(parsed(&c.Listen, addressOrOff)),
			usage: "address for Redis Cluster clients, like :7000; if unset, off. Changes the default of --drain-time to 10s"},
		{group: g, name: "cluster-announce", arg: "host:port", set: parsed(&c.Announce, announced),
			usage: "address of this proxy's Cluster port, as given to clients and other proxies; if unset, detected"},
		{group: g, name: "cluster-name", arg: "name", set: parsed(&c.Name, masterName),
			usage: "proxies with the same name share their Cluster clients; if unset, that of --application"},
		{group: g, name: "cluster-tls", arg: "true|false", set: parsed(&c.TLS, yesNo),
			usage: "use TLS on the Cluster port, with the settings of --tls-port; if unset, true with --listen off"},
	}
}

func (p *parser) finishCluster() {
	c := &p.Cluster
	if c.Listen == "" {
		p.unused("without --cluster-listen", "cluster-announce", "cluster-name", "cluster-tls")
		*c = Cluster{}
		return
	}
	c.Name = cmp.Or(c.Name, p.Application)
	p.impliedTLS("cluster-tls", &c.TLS)
	if c.TLS && p.TLSListen == "" {
		p.fault(p.source("cluster-tls"), errors.New("needs --tls-port"))
	}
	bypassesCertificates := p.ClientCertificates && !c.TLS
	admitsRemoteClients := p.RequirePass != "" || p.ACLFile != "" || !p.ProtectedMode
	if bypassesCertificates && !loopback(c.Listen) && admitsRemoteClients {
		p.warn("the Cluster port %s accepts remote clients in plaintext, although the TLS port requires client certificates; set --cluster-tls", c.Listen)
	}
	if c.Announce != "" && loopback(c.Announce) && !loopback(c.Listen) {
		p.warn("Cluster clients are directed to %s, which other hosts cannot reach; check --cluster-announce", c.Announce)
	}
}
