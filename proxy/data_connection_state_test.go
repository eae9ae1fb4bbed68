package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tidwall/redcon"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
)

// himportEntry is HIMPORT in the reply to COMMAND. Nothing in it shows the connection state.
var himportEntry = strings.ReplaceAll("*10 +himport :-2 *0 :0 :0 :0 *1 +@hash *0 *0 *2 "+
	"*10 +himport|prepare :-4 *1 +denyoom :0 :0 :0 *1 +@hash *0 *0 *0 "+
	"*10 +himport|set :-5 *2 +write +denyoom :2 :2 :1 *1 +@hash *0 *1 *4 "+
	"+begin_search *4 +type +index +spec *2 +index :2 +find_keys *4 +type +range +spec *2 +lastkey :0 *0 ", " ", "\r\n")

// withHimport returns the address of a mock that adds HIMPORT of Redis 8.10 to a server.
func withHimport(t *testing.T, redis *realredis.Server) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for client, err := ln.Accept(); err == nil; client, err = ln.Accept() {
			go serveHimport(client, redis.Addr)
		}
	}()
	return ln.Addr().String()
}

func serveHimport(client net.Conn, addr string) {
	defer func() { _ = client.Close() }()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()
	commands := redcon.NewReader(client)
	conn := himportConn{server: server, replies: bufio.NewReader(server), fieldsets: map[string][]string{}}
	for cmd, err := commands.ReadCommand(); err == nil; cmd, err = commands.ReadCommand() {
		reply, err := conn.answer(cmd)
		if err != nil {
			return
		}
		_, _ = io.WriteString(client, reply) // the next read fails too
	}
}

// himportConn is one connection of the mock.
type himportConn struct {
	server    net.Conn
	replies   *bufio.Reader
	fieldsets map[string][]string
}

func (c himportConn) answer(cmd redcon.Command) (string, error) {
	var args []string
	for _, arg := range cmd.Args {
		args = append(args, string(arg))
	}
	switch strings.Join(args[:min(len(args), 2)], " ") {
	case "HIMPORT PREPARE":
		c.fieldsets[args[2]] = args[3:]
		return "+OK\r\n", nil
	case "HIMPORT SET":
		return c.set(args[2], c.fieldsets[args[3]], args[4:])
	case "COMMAND":
		table, err := c.ask(args)
		if err != nil {
			return "", err
		}
		count, entries, _ := strings.Cut(table[1:], "\r\n")
		n, err := strconv.Atoi(count)
		return fmt.Sprintf("*%d\r\n%s%s", n+1, entries, himportEntry), err
	}
	return c.ask(args)
}

func (c himportConn) set(key string, fields, values []string) (string, error) {
	if fields == nil {
		return "-ERR no such fieldset\r\n", nil
	}
	command := []string{"HMSET", key}
	for i, field := range fields {
		command = append(command, field, values[i])
	}
	return c.ask(command)
}

func (c himportConn) ask(args []string) (string, error) {
	if _, err := c.server.Write(direct.AppendCommand(nil, args...)); err != nil {
		return "", err
	}
	return realredis.ReadReply(c.replies)
}

func TestAFieldsetBelongsToItsClient(t *testing.T) {
	_, addr := serveBackend(t, withHimport(t, realredis.Run(t)), patience)
	clients := make([]*testConn, 8)
	for i := range clients {
		clients[i] = dial(t, addr)
		clients[i].exchange("GET shared", "$-1", fmt.Sprint("HIMPORT PREPARE row name", i), "+OK")
	}
	for i, c := range clients {
		c.exchange(fmt.Sprintf("HIMPORT SET user:%d row Ada", i), "+OK", fmt.Sprintf("HGET user:%d name%d", i, i), "$3 Ada")
	}
	dial(t, addr).exchange("HIMPORT SET user:9 row Ada", "-ERR no such fieldset")

	c := clients[0]
	c.exchange("SET lock:a t NX", "+OK", "SELECT 1", "+OK", "HELLO 3", "%", "HIMPORT SET user:0 row Ada", "+OK")
	c.send(slices.Repeat([]string{"HIMPORT SET user:0 row Ada"}, 300)...)
	c.want(slices.Repeat([]string{"+OK"}, 300)...)
	c.exchange("RESET", "+RESET", "HIMPORT SET user:0 row Ada", "-ERR no such fieldset")
}

// Clients prepare a fieldset once per connection, so only a disconnect makes them do it again.
func TestAClientIsDisconnectedWhenItsFieldsetsAreLost(t *testing.T) {
	redis := realredis.Run(t)
	s, addr := serveBackend(t, withHimport(t, redis), patience)
	importer, other := dial(t, addr), dial(t, addr)
	importer.exchange("SET lock:a t NX", "+OK", "HIMPORT PREPARE row name", "+OK")
	other.exchange("HIMPORT PREPARE row name", "+OK", "RESET", "+RESET", "WATCH n", "+OK", "UNWATCH", "+OK", "GET n", "$-1")

	server := s.data.Server()
	redis.Kill()
	redis.Start()
	eventually(t, "the proxy uses the new server", func() bool { return s.data.Server() != server })
	awaitBackend(t, s, "is up")
	other.exchange("INCR n", ":1")
	importer.exchange("DEL lock:a", ":1")
	importer.send("HIMPORT SET user:1 row Ada")
	importer.wantEnd()
}
