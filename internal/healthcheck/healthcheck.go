// Package healthcheck asks a running proxy whether it answers.
package healthcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/redact"
)

// Ask connects to the proxy at address (host:port), with TLS unless config is nil,
// logs in if there is a password, and returns nil if it answers. It says nothing of the
// masters: a proxy that is waiting for them must not be restarted for it.
//
// A proxy that asks for a password or a certificate which is not known here is alive too.
func Ask(ctx context.Context, address string, config *tls.Config, user, password string) error {
	at := dial.Addr{Address: address, Username: user, Password: password}
	if config != nil {
		at.TLS = func() *tls.Config { return config }
	}
	command := "PING"
	if password == "" {
		command = "QUIT" // it needs no login, so the proxy records no failure
	}
	_, err := query(ctx, &at, dial.Timeout, []string{command}, func(text string) error { return errors.New(redact.AuthReply(text)) })
	return unlessAlert(err)
}

// query connects, logs in if there is a password, and returns the text of a command's reply.
// It ends at the first error reply that toError does not accept.
func query(ctx context.Context, proxy *dial.Addr, timeout time.Duration, command []string, toError func(text string) error) (string, error) {
	conn, err := dial.Open(ctx, proxy)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	_ = conn.SetDeadline(time.Now().Add(timeout)) // Do reports a closed connection
	commands := [][]string{command}
	if proxy.Password != "" {
		commands = [][]string{{"AUTH", proxy.Username, proxy.Password}, command}
	}
	c, text := dial.Conn{Conn: conn}, ""
	for _, command := range commands {
		replies, err := c.Do(command)
		if err == nil && replies[0].IsError() {
			err = toError(replies[0].Text)
		}
		if err != nil {
			return "", err
		}
		text = replies[0].Text
	}
	return text, nil
}

// unlessAlert is nil if the peer speaks TLS, but not with who does not show a better
// certificate.
func unlessAlert(err error) error {
	if told, ok := errors.AsType[*net.OpError](err); ok && told.Op == "remote error" { // crypto/tls's word for an alert
		return nil
	}
	return err
}
