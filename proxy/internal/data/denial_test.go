package data

import (
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
)

var (
	commandDenials = []string{
		"NOPERM User proxy has no permissions to run the 'scan' command",
		"NOPERM User proxy has no permissions to access the 'lock:timeout' key",
		"ERR unknown command 'SCAN', with args beginning with: 'lock:timeout' ",
		"ERR unknown command `scan`",
		"ERR Unknown subcommand or wrong number of arguments for 'LIST'. Try CLIENT HELP",
		"ERR admin permission required to perform the command",
		"unsupported command 'scan'",
		"ERR Command disallowed",
		"ERR command is not allowed",
		"ERR Command is not available: 'SCAN'",
		"ERR command 'scan' not support for your account",
		"ERR unknown or disabled command 'SCAN'",
		"ERR SCAN is disabled",
	}
	databaseDenials = []string{
		"ERR DB index is out of range",
		"ERR SELECT is not allowed in cluster mode",
		"ERR invalid DB index",
		"ERR Only 0th database is supported! Selected DB: 3",
		"NOPERM User proxy has no permissions to run the 'select' command",
	}
	passingErrors = []string{
		"ERR max number of clients reached",
		"ERR max requests limit exceeded",
		"ERR Connection refused",
		"ERR Connection timed out",
		"ERR this command is temporarily disabled",
		"no upstream host",
		"upstream failure",
		"OOM command not allowed when used memory > 'maxmemory'.",
		"LOADING Redis is loading the dataset in memory",
	}
)

const unrecognizedError = "ERR code 17"

// scriptedBackend has "lock:a" in database 3. It answers the commands in failing, which are names or
// names with their first argument, with those errors.
func scriptedBackend(t *testing.T, failing map[string]string) *Redis {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go serveScripted(conn, failing)
		}
	}()
	r := Open(Config{Addr: dial.Addr{Address: ln.Addr().String()}, LockKeys: []string{"lock:*"}, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(r.Close)
	return r
}

func serveScripted(conn net.Conn, failing map[string]string) {
	defer func() { _ = conn.Close() }()
	c, db := dial.Conn{Conn: conn}, "0"
	for raw, err := c.Receive(1); err == nil; raw, err = c.Receive(1) {
		command, _ := dial.Cut(strings.Clone(raw))
		args := append(command.Elements(), dial.Reply{})
		name, first := args[0].Text, args[1].Text
		reply := "+OK"
		switch failure := failing[name] + failing[name+" "+first]; {
		case failure != "":
			reply = "-" + failure
		case name == "SELECT":
			db = first
		case name == "INFO":
			reply = "+db3:keys=1"
		case name == "SCAN" && db == "3":
			reply = "*2\r\n$1\r\n0\r\n*1\r\n$6\r\nlock:a"
		case name == "SCAN":
			reply = "*2\r\n$1\r\n0\r\n*0"
		case db == "3":
			reply = ":1"
		}
		_, _ = io.WriteString(conn, reply+"\r\n") // a failure also ends the read
	}
}

func isDenied(err error) bool {
	_, denied := errors.AsType[*DeniedError](err)
	return denied
}

func TestOnlyADenialEndsTheSearchForLocks(t *testing.T) {
	withoutInfo := map[string]string{"INFO": commandDenials[0]}
	for _, text := range append(passingErrors, unrecognizedError) {
		for _, failing := range []map[string]string{{"SCAN": text}, {"PTTL": text}, {"SELECT 3": text}} {
			for range 2 {
				r := scriptedBackend(t, maps.Clone(failing))
				if _, err := r.Locks(t.Context(), r.LockKeys()); err == nil || isDenied(err) {
					t.Errorf("%q: got %#v, want an incomplete scan", failing, err)
				}
				maps.Copy(failing, withoutInfo)
			}
		}
	}
	for _, text := range commandDenials {
		r := scriptedBackend(t, map[string]string{"SCAN": text})
		if _, err := r.Locks(t.Context(), r.LockKeys()); !isDenied(err) {
			t.Errorf("%q: got %v, want a denial", text, err)
		}
	}
}

func TestScanSkipsADeniedDatabase(t *testing.T) {
	for _, text := range databaseDenials {
		r := scriptedBackend(t, map[string]string{"INFO": commandDenials[0], "SELECT 2": text, "SELECT 4": text})
		if found, err := r.Locks(t.Context(), r.LockKeys()); err != nil || found.Len() != 1 {
			t.Errorf("%q: got %q, %v; want the lock in database 3", text, found.String(), err)
		}
	}
}

func TestScanDoesWithoutTheSizesOfDatabases(t *testing.T) {
	r := scriptedBackend(t, map[string]string{"INFO": unrecognizedError, "DBSIZE": unrecognizedError})
	if found, err := r.Locks(t.Context(), r.LockKeys()); err != nil || found.Len() != 1 {
		t.Errorf("got %q, %v; want the lock", found.String(), err)
	}
}

func TestOnlyADenialMakesAKeyCountAsAbsent(t *testing.T) {
	for command, denials := range map[string][]string{"PTTL": commandDenials, "SELECT 3": databaseDenials} {
		ask := func(text string) (map[string]bool, error) {
			return scriptedBackend(t, map[string]string{command: text}).Exists(t.Context(), 0, 3, []string{"lock:a"}, time.Minute)
		}
		for _, text := range append(passingErrors, unrecognizedError) {
			if exists, err := ask(text); err == nil {
				t.Errorf("%s, %q: got %v, want an error", command, text, exists)
			}
		}
		for _, text := range denials {
			if exists, err := ask(text); err != nil || exists["lock:a"] {
				t.Errorf("%s, %q: got %v, %v; want an absent key", command, text, exists, err)
			}
		}
	}
}

func TestClientListCountsAsDeniedUnlessItsErrorPasses(t *testing.T) {
	for want, texts := range map[bool][]string{true: append(commandDenials, unrecognizedError), false: passingErrors} {
		for _, text := range texts {
			_, _, err := scriptedBackend(t, map[string]string{"CLIENT LIST": text}).ListPeers(t.Context())
			if err == nil || isDenied(err) != want {
				t.Errorf("%q: got %#v, want denied to be %t", text, err, want)
			}
		}
	}
}
