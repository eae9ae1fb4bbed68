package proxy

import (
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/resp"
)

func TestWriteTimeoutSparesAnAuthenticatedClientThatSends(t *testing.T) {
	for password, spared := range map[string]bool{"": true, "secret": false} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(Config{RequirePass: password, Logger: slog.New(slog.DiscardHandler)}, nil)
			defer func() { _ = s.Shutdown(t.Context()) }()
			client, conn := net.Pipe()
			sess := newSession(s, resp.NewGuard(conn, resp.Limits{}))
			s.enter(sess)
			go sess.run(nil)
			for range 5 {
				_, _ = io.WriteString(client, "PING\r\n")
				time.Sleep(s.cfg.WriteTimeout - time.Second)
			}
			if dead := sess.pipeline.State().Dead; dead == spared {
				t.Errorf("password %q: disconnected = %v", password, dead)
			}
			time.Sleep(2 * time.Second)
			if !sess.pipeline.State().Dead {
				t.Error("the silent client is still connected")
			}
		})
	}
}
