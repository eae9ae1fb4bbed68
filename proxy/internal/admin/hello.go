package admin

import (
	"cmp"
	"time"

	"redlock-proxy/proxy/internal/migrate/roster"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// Texts of Redis that clients look at.
const (
	errWrongPass  = "WRONGPASS invalid username-password pair or user is disabled."
	errNoPassword = "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"
	errNoProto    = "NOPROTO unsupported protocol version"
	errHelloAuth  = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
	errName       = "ERR Client names cannot contain spaces, newlines or special characters."
	errSyntax     = "ERR syntax error"
	errNotInt     = "ERR value is not an integer or out of range"
)

// defaultUser is the user of a connection that names none.
const defaultUser = "default"

// greeting is a HELLO as it was asked for. Nothing is changed until all of it
// is known to be right.
type greeting struct {
	proto      int // 0: keep
	user, pass []byte
	hasAuth    bool
	name       []byte
	hasName    bool
}

// hello answers HELLO [protover [AUTH user password] [SETNAME name]].
func hello(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	g, fault := parseHello(args)
	if fault != "" {
		return c.appendError(dst, args, fault)
	}
	if g.hasAuth && !s.login(c, g.user, g.pass) {
		return resp.AppendError(dst, errWrongPass)
	}
	if !c.Authed {
		return resp.AppendError(dst, errHelloAuth)
	}
	c.set(func(c *Client) {
		if g.hasName {
			c.identity.SetName(string(g.name))
		}
		c.Proto = cmp.Or(g.proto, c.Proto)
	})
	version := redisVersion
	if s.cfg.RedisVersion != nil {
		version = s.cfg.RedisVersion()
	}
	return appendHello(dst, c, version, s.mode(c), s.helloRole(c))
}

func parseHello(args [][]byte) (g greeting, fault string) {
	if len(args) == 1 {
		return g, ""
	}
	proto, ok := keyspace.ParseInt(args[1])
	if !ok {
		return g, "ERR Protocol version is not an integer or out of range"
	}
	if proto < 2 || proto > 3 {
		return g, errNoProto
	}
	g.proto = int(proto)
	for rest := args[2:]; len(rest) > 0; {
		switch {
		case is(rest[0], "auth") && len(rest) >= 3:
			g.user, g.pass, g.hasAuth = rest[1], rest[2], true
			rest = rest[3:]
		case is(rest[0], "setname") && len(rest) >= 2:
			if fault := nameFault(rest[1]); fault != "" {
				return g, fault
			}
			g.name, g.hasName = rest[1], true
			rest = rest[2:]
		default:
			return g, "ERR Syntax error in HELLO option '" + cString(rest[0], 128) + "'"
		}
	}
	return g, ""
}

// appendHello describes this server: a map, or a flat array in RESP2.
func appendHello(dst []byte, c *Client, version, mode, role string) []byte {
	server := "redis"
	if c.Name() == roster.Plain {
		server = roster.ProxyServer
	}
	dst = resp.AppendMap(dst, c.Proto, 7)
	dst = appendPair(dst, "server", server)
	dst = appendPair(dst, "version", version)
	dst = resp.AppendInt(resp.AppendBulkString(dst, "proto"), int64(c.Proto))
	dst = resp.AppendInt(resp.AppendBulkString(dst, "id"), c.id)
	dst = appendPair(dst, "mode", mode)
	dst = appendPair(dst, "role", role)
	return resp.AppendArray(resp.AppendBulkString(dst, "modules"), 0)
}

func appendPair(dst []byte, key, value string) []byte {
	return resp.AppendBulkString(resp.AppendBulkString(dst, key), value)
}

// auth answers AUTH password and AUTH user password.
func auth(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	user := []byte(defaultUser)
	switch {
	case len(args) > 3:
		return resp.AppendError(dst, errSyntax)
	case len(args) == 3:
		user = args[1]
	case s.IsOpen():
		return resp.AppendError(dst, errNoPassword)
	}
	if !s.login(c, user, args[len(args)-1]) {
		return resp.AppendError(dst, errWrongPass)
	}
	return resp.AppendStatus(dst, "OK")
}

// login checks a user and password and, if they are right, makes c that user.
// As in Redis a failed try does not log out, and a user without a password takes
// any.
// The answer to a wrong password comes later.
func (s *Commands) login(c *Client, user, pass []byte) bool {
	a := s.Users.Find(string(user))
	if !a.Opens(pass) {
		c.Wait = s.logins.note(c.addr, time.Now())
		s.cfg.Journal.AuthFailed(c)
		c.Listed = true
		return false
	}
	c.set(func(c *Client) { c.user, c.Account, c.Authed = a.Name, a, true })
	return true
}

// IsOpen reports whether clients need not log in.
func (s *Commands) IsOpen() bool {
	return s.Users.Find(s.cfg.User).Rights().IsOpen()
}

// freshLogin puts c in the state of a new connection: RESP2, database 0, no
// name, and logged in only if nobody has to.
func (s *Commands) freshLogin(c *Client) {
	open := s.IsOpen()
	c.identity.SetName("")
	c.set(func(c *Client) {
		c.user, c.Proto, c.DB = s.cfg.User, 2, 0
		c.noEvict, c.noTouch = false, false
		c.tracking.Set(nil)
		c.Account, c.Authed = s.Users.Find(s.cfg.User), open
	})
}

// reset answers RESET.
func reset(s *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	s.freshLogin(c)
	return resp.AppendStatus(dst, "RESET")
}

// Select changes the client's database, without checking the number.
func (c *Client) Select(db int) { c.set(func(c *Client) { c.DB = db }) }

// selectDB answers SELECT index. Each database is a lock namespace of its own.
func selectDB(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	n, ok := keyspace.ParseInt(args[1])
	switch {
	case !ok:
		return resp.AppendError(dst, errNotInt)
	case n != int64(int32(n)):
		return resp.AppendError(dst, "ERR value is out of range, value must between -2147483648 and 2147483647")
	case n < 0 || n >= databases:
		return resp.AppendError(dst, "ERR DB index is out of range")
	}
	c.Select(int(n))
	return resp.AppendStatus(dst, "OK")
}
