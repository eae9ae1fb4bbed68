package proxy

import (
	"log/slog"
	"strings"
	"testing"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/redlock/membership"
)

const moveToMasters = "REDLOCK MOVE MASTERS"

func TestMoveRefusesDirectClients(t *testing.T) {
	for name, commands := range map[string][]string{
		"holder":           {"SET lock:a t NX"},
		"idle pool":        {"PING"},
		"after INFO":       {"INFO replication"},
		"after PUBLISH":    {"PUBLISH jobs done"},
		"after CLIENT":     {"CLIENT SETNAME billing"},
		"RESP3 subscriber": {"HELLO 3", "SUBSCRIBE events"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCarrySite(t)
			client := dial(t, s.server.data.Address())
			for _, command := range commands {
				client.askLine(command)
			}
			s.refused(moveToMasters, "uses the data backend directly", "FORCE")
			if phase := s.server.moves.Present().Phase; phase.Place() != membership.OnData {
				t.Errorf("phase %d has begun", phase)
			}
		})
	}
}

func TestMoveNeedsForceWithoutClientList(t *testing.T) {
	s := newCarrySite(t)
	s.backend.exchange("ACL SETUSER default -client", "+OK")
	s.refused(moveToMasters, "cannot check", "Allow CLIENT LIST", "FORCE")
	s.exchange(moveToMasters+" FORCE", arrived)
}

func TestConnectionsThatCannotLockDoNotStopAMove(t *testing.T) {
	s := newCarrySite(t)
	for _, commands := range [][]string{
		{"SELECT 3", "SET page 1", "WATCH page"},
		{"HELLO 3", "CLIENT TRACKING ON", "GET page", "SUBSCRIBE news"},
		{"CLIENT SETNAME billing", "MULTI", "INCR n", "EXEC", "RESET", "GET page"},
		{"SSUBSCRIBE room"},
	} {
		proxied := dial(t, s.addr)
		for _, command := range commands {
			proxied.askLine(command)
		}
	}
	dial(t, s.addr).send("BLPOP jobs 0")
	dial(t, s.server.data.Address()).exchange("SUBSCRIBE news", "*3")
	dial(t, s.server.data.Address()).exchange("MONITOR", "+OK")
	host, port, _ := strings.CutLast(s.server.data.Address(), ":")
	s.backend.exchange("CONFIG SET repl-diskless-sync-delay 0", "+OK")
	realredis.Run(t, "--replicaof", host, port)
	eventually(t, "the replica and the blocked client are connected", func() bool {
		list := s.backend.askLine("CLIENT LIST")
		return strings.Contains(list, "flags=S") && strings.Contains(list, "flags=b")
	})
	s.exchange(moveToMasters, arrived)
}

func TestDirectClientsDoNotMatterWithoutLockKeys(t *testing.T) {
	s := newCarrySite(t, func(c *Config) {
		c.Data = data.Open(data.Config{Addr: direct.Addr{Address: c.Data.Address()}, Logger: slog.New(slog.DiscardHandler)})
		t.Cleanup(c.Data.Close)
	})
	dial(t, s.server.data.Address()).exchange("SET lock:a t NX", "+OK")
	s.exchange(moveToMasters, arrived)
}
