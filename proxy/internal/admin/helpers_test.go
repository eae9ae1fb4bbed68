package admin

import (
	"context"
	"log/slog"
	"testing"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/status"
	"redlock-proxy/proxy/internal/status/locktest"
)

// noTopics is a proxy to whose messages nobody listens.
type noTopics struct{}

func (noTopics) AllChannels(string, bool) ([]string, *fault.Error) { return nil, nil }
func (noTopics) AllSubscribers(channels []string, _ bool) ([]int64, *fault.Error) {
	return make([]int64, len(channels)), nil
}
func (noTopics) Counts() (channels, patterns int) { return 0, 0 }

// newCommands returns commands and a connection that sends some.
func newCommands(t testing.TB, login ...string) (*Commands, *Client) {
	t.Helper()
	c := Config{
		Version: "1.2.3", User: "default", MaxClients: 10000, Scripts: commands.NewScripts(), Clients: &Clients{open: map[int64]*Client{} /* IDs start at 1 */}, Masters: locktest.Three(), Topics: noTopics{},
		Settings: map[string]string{"maxmemory-clients": "0", "timeout": "0"},
	}
	password := ""
	if len(login) > 0 {
		c.User, password = login[0], login[1]
	}
	c.Journal = status.New(status.Config{Version: "1.2.3", Locks: locktest.Three(), Clients: c.Clients, Commands: Names(), Logger: slog.New(slog.DiscardHandler)})
	s := New(c, acl.Only(c.User, password, &commands.Env{}))
	return s, connect(s)
}

func connect(s *Commands) *Client {
	c := &Client{}
	s.Welcome(c, "127.0.0.1:5000", "127.0.0.1:6380")
	return c
}

// say runs one command on a connection.
func say(t testing.TB, s *Commands, c *Client, line string) (string, Next) {
	t.Helper()
	reply, next, later := s.Run(c, locktest.Words(line), nil)
	if later != nil {
		reply = later(context.Background(), reply)
	}
	return string(reply), next
}
