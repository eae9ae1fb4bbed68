package descriptor_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

func words(call string) [][]byte { return bytes.Fields([]byte(call)) }

func withAccess(key string, reads, writes bool) string {
	key += ":"
	if reads {
		key += "R"
	}
	if writes {
		key += "W"
	}
	return key
}

func keysOf(call string) (names, accesses []string) {
	args := words(call)
	for key, access := range descriptor.For(args).KeysIn(args) {
		names = append(names, string(key))
		accesses = append(accesses, withAccess(string(key), access.Any(descriptor.Reads), access.Any(descriptor.Writes)))
	}
	return names, accesses
}

// callsOf returns calls of several valid lengths, with distinct arguments.
func callsOf(d descriptor.Descriptor) (calls []string) {
	args, shortest := strings.Split(d.Name, "|"), max(d.Arity, -d.Arity)
	for n := len(args); n <= shortest || d.Arity < 0 && n <= shortest+3; n++ {
		switch call := strings.Join(args, " "); {
		case n < shortest:
		case strings.Contains(d.Doc.Flags, "movablekeys"):
			for count := 1; count <= n-3; count++ {
				calls = append(calls, strings.Replace(call, "a2", fmt.Sprint(count), 1))
			}
		case d.Arity < 0 && d.HasKeys():
			calls = append(calls, call, call+" GET", call+" IFEQ v")
		default:
			calls = append(calls, call)
		}
		args = append(args, fmt.Sprint("a", n))
	}
	return calls
}

var (
	keyAndFlags = regexp.MustCompile(`\$\d+\r\n(\w+)\r\n([^$]*)`)
	writeFlag   = regexp.MustCompile(`insert|update|delete`)
)

// serverKeys is keysOf according to a server. An error reply means no keys.
func serverKeys(conn *realredis.Conn, call string) (names, accesses []string) {
	replies := conn.Do(strings.Fields("COMMAND GETKEYS "+call), strings.Fields("COMMAND GETKEYSANDFLAGS "+call))
	for _, m := range keyAndFlags.FindAllStringSubmatch(replies[0], -1) {
		names = append(names, m[1])
	}
	for _, m := range keyAndFlags.FindAllStringSubmatch(replies[1], -1) {
		accesses = append(accesses, withAccess(m[1], strings.Contains(m[2], "access"), writeFlag.MatchString(m[2])))
	}
	return names, accesses
}

// useServer puts the binary that a variable names on the path, as redis-server.
func useServer(t *testing.T, variable string) {
	binary, dir := os.Getenv(variable), t.TempDir()
	if _, err := os.Stat(binary); err != nil && os.Getenv("CI") != "" {
		t.Fatalf("%s: %v", variable, err)
	} else if err != nil {
		t.Skipf("%s: %v", variable, err)
	}
	if err := os.Symlink(binary, filepath.Join(dir, "redis-server")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
}

func TestKeysAndAccessAreLikeRealRedis(t *testing.T) {
	for server, lacks := range map[string][]string{
		"redis-server":        {"delex", "delifeq", "digest"},
		"TEST_REDIS8_SERVER":  {"delifeq"},
		"TEST_VALKEY9_SERVER": {"delex", "digest"},
	} {
		t.Run(server, func(t *testing.T) {
			if server != "redis-server" {
				useServer(t, server)
			}
			conn := realredis.Dial(t, realredis.Run(t).Addr, 2)
			lacksWithScore := oracle.Identify(t, conn).Before(7, 2)
			for _, d := range descriptor.All() {
				if slices.Contains(lacks, d.Name) || strings.HasPrefix(d.Name, "redlock") {
					continue
				}
				if lacksWithScore && (d.Name == "zrank" || d.Name == "zrevrank") {
					d.Arity = 3
				}
				for _, call := range callsOf(d) {
					if got, want := fmt.Sprint(keysOf(call)), fmt.Sprint(serverKeys(conn, call)); got != want {
						t.Errorf("%s: got %s, want %s", call, got, want)
					}
				}
			}
		})
	}
}

func TestKeysOfOwnAndMalformedCalls(t *testing.T) {
	for call, want := range map[string]string{
		"REDLOCK Lock k t 1": "k:W", "REDLOCK FENCE k t": "k:W", "REDLOCK KEEP k t 1": "k:W", "REDLOCK LOCKS k": "",
		"": "", "GET": "", "OBJECT": "", "OBJECT ENCODING": "", "object|encoding a b": "", "OBJECT " + strings.Repeat("x", 99) + " k": "",
		"BLPOP": "", "BLPOP k": "", "RENAME a": "a:RW", "SET k GET": "k:W", "ZUNIONSTORE a 2 b": "a:W",
		"EVAL s": "", "EVAL s 0 a": "", "EVAL s 2 a": "", "EVAL s -1 a": "", "EVAL s +1 a": "", "EVAL s 01 a": "", "EVAL s 9223372036854775807 a": "",
	} {
		if _, got := keysOf(call); strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, want %q", call, got, want)
		}
	}
}

func TestIterationDoesNotAllocate(t *testing.T) {
	for _, call := range []string{"SET k v NX PX 1000", "EVALSHA s 2 a b t", "ZUNIONSTORE a 2 b c", "OBJECT ENCODING k"} {
		args, keys := words(call), 0
		allocations := testing.AllocsPerRun(10, func() {
			for range descriptor.For(args).KeysIn(args) {
				keys++
			}
			descriptor.FirstKey(args)
			descriptor.For(args).In("hash")
		})
		if allocations != 0 || keys == 0 {
			t.Errorf("%s: %v allocations for %d keys", call, allocations, keys)
		}
	}
}

func TestEffectsAgreeWithAccess(t *testing.T) {
	const changes = descriptor.Stores | descriptor.Updates | descriptor.IfAbsent | descriptor.Expires | descriptor.Persists |
		descriptor.Deletes | descriptor.Compares | descriptor.Removes | descriptor.Trims
	for _, d := range descriptor.All() {
		if d.Does(changes) && !d.Does(descriptor.Writes) || d.Does(descriptor.Fetches) && !d.Does(descriptor.Reads) {
			t.Errorf("%s has an effect without the access that it needs", d.Name)
		}
	}
}
