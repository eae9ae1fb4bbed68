package conf

// tlsOptions are those of the TLS listener, by the names of redis.conf.
func tlsOptions(p *parser) []*option {
	const g = "TLS"
	return []*option{
		{group: g, name: "tls-port", arg: "port", set: p.setTLSPort,
			usage: "port (on the host of --listen) or host:port for TLS clients; unset or 0: no TLS. Add --listen off for TLS only"},
		{group: g, name: "tls-cert-file", arg: "path", set: text(&p.tlsFiles.Cert),
			usage: "PEM file with the server certificate and its intermediates"},
		{group: g, name: "tls-key-file", arg: "path", set: text(&p.tlsFiles.Key),
			usage: "PEM file with the private key of --tls-cert-file"},
		{group: g, name: "tls-ca-cert-file", arg: "path", set: text(&p.tlsFiles.CA),
			usage: "PEM file with the CAs for client certificates"},
		{group: g, name: "tls-auth-clients", arg: "yes|no|optional", def: "yes", set: p.setClientAuth,
			usage: "require a client certificate; optional: verify it only if one is presented"},
		{group: g, name: "tls-protocols", arg: "list", def: "TLSv1.2 TLSv1.3", set: parsed(&p.tlsProtocols, protocols),
			usage: "allowed versions"},
	}
}
