// Package healthcheck asks a running proxy whether it answers.
package healthcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"

	"redlock-proxy/internal/redact"
	"redlock-proxy/redlock/dial"
)

// Ask connects to the proxy at address (host:port), with TLS unless config is nil,
// logs in if there is a password, and returns nil if it answers PING. It says nothing of the
// masters: a proxy that is waiting for them must not be restarted for it.
//
// A proxy that asks for a password or a certificate which is not known here is alive too.
func Ask(ctx context.Context, address string, config *tls.Config, user, password string) error {
	at := dial.Addr{Address: address}
	if config != nil {
		at.TLS = func() *tls.Config { return config }
	}
	conn, err := dial.Open(ctx, &at)
	if err != nil {
		return unlessAlert(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	questions := [][]string{{"PING"}}
	if password != "" {
		questions = [][]string{{"AUTH", user, password}, {"PING"}}
	}
	c := dial.Conn{Conn: conn}
	for _, question := range questions {
		replies, err := c.Do(question)
		if err != nil {
			return unlessAlert(err)
		}
		if r := replies[0]; r.IsError() && !strings.HasPrefix(r.Text, "NOAUTH ") {
			return errors.New(redact.AuthReply(r.Text))
		}
	}
	return nil
}

// unlessAlert is nil if the peer speaks TLS, but not with who does not show a better
// certificate.
func unlessAlert(err error) error {
	if told, ok := errors.AsType[*net.OpError](err); ok && told.Op == "remote error" { // crypto/tls's word for an alert
		return nil
	}
	return err
}
