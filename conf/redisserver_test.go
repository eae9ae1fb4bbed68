package conf

import (
	"log/slog"
	"os"
	"strings"
	"testing"
)

// parseRedisLine parses arguments separated by "|", or by spaces if there is none.
func parseRedisLine(line string, environ ...string) (Config, error) {
	args := strings.Fields(line)
	if strings.Contains(line, "|") {
		args = strings.Split(line, "|")
	}
	return Parse(args, environ, os.ReadFile)
}

func TestRedisServerArguments(t *testing.T) {
	const image = "REDLOCK_LISTEN=0.0.0.0:6379"
	for _, test := range []struct{ line, env, listen, password, warning string }{
		{line: "redis-server", listen: "127.0.0.1:6379"},
		{line: "redis-server", env: image, listen: "0.0.0.0:6379"},
		{line: "redis-server --listen :7", listen: ":7"},
		{line: "/usr/local/bin/redis-server --port 7000", env: image, listen: "0.0.0.0:7000"},
		{line: "--allow-flush --port=7000", listen: "127.0.0.1:7000"},
		{line: "--port 7000 healthcheck", listen: "127.0.0.1:7000"},
		{line: "redis-server --bind * -::* --protected-mode yes", listen: "0.0.0.0:6379"},
		{line: "--bind 127.0.0.1 -::1", env: image, listen: "127.0.0.1:6379", warning: "127.0.0.1 only"},
		{line: `redis-server|--port 7000|--requirepass "a b"|--save ""`, listen: "127.0.0.1:7000", password: "a b", warning: "--save"},
		{line: "--save||--appendonly|no|--maxmemory|1gb", listen: "127.0.0.1:6380", warning: "ignoring --appendonly, --maxmemory, --save"},
		{line: "--save 60 1 --appendonly yes --masters a,b,c", listen: "127.0.0.1:6380", warning: "belong on the masters"},
		{line: "valkey-server --databases 16", listen: "127.0.0.1:6379"},
		{line: "redis-server --databases 32", listen: "127.0.0.1:6379", warning: "0 to 15"},
		{line: "--requirepass --port", listen: "127.0.0.1:6380", password: "--port"},
		{line: "redis-server --requirepass hush", env: "REDIS_PASSWORD=hush", listen: "127.0.0.1:6379", password: "hush"},
		{line: "redis-server", env: `REDIS_ARGS=--requirepass ""`, listen: "127.0.0.1:6379"},
		{line: "redis-server", env: "VALKEY_PASSWORD=hush", listen: "127.0.0.1:6379", warning: "REDLOCK_REQUIREPASS"},
		{env: "REDIS_PASSWORD=hush", listen: "127.0.0.1:6380", warning: "REDLOCK_REQUIREPASS"},
	} {
		c, err := parseRedisLine(test.line, test.env)
		warnings := strings.Join(c.Warnings, "\n")
		if err != nil || c.Listen != test.listen || c.RequirePass != test.password || !strings.Contains(warnings, test.warning) || strings.Contains(warnings, "hush") {
			t.Errorf("%+v: got listen %q, password %q, warnings %q, error %v", test, c.Listen, c.RequirePass, warnings, err)
		}
	}
	if c, err := parseRedisLine("redis-server --loglevel warning"); err != nil || c.LogLevel != slog.LevelWarn {
		t.Errorf("--loglevel warning: got %v, %v", c.LogLevel, err)
	}
}

func TestRedisServerArgumentsRefused(t *testing.T) {
	for _, test := range []struct{ line, env, want string }{
		{line: "redis-server --appendonly YES", want: "--appendonly: persistence needs masters"},
		{line: "--save|60 1", want: "--save: persistence needs masters"},
		{line: "redis-server /etc/redis.conf", want: "configuration files are not supported"},
		{line: "redis-server --requirepass --appendonly no", want: "is a variable empty?"},
		{line: "--requirepass --port 7000", want: "is a variable empty?"},
		{line: "--port", want: "--port: needs a value"},
		{line: "--databases 0", want: "--databases: needs a positive"},
		{line: "valkey-server", env: "VALKEY_PASSWORD=hush", want: "REDLOCK_REQUIREPASS"},
		{line: "valkey-server", env: "VALKEY_EXTRA_FLAGS=--requirepass hush", want: "REDLOCK_REQUIREPASS"},
		{line: "--port 70000", want: "--port: "},
		{line: "--port 0", want: "--tls-port"},
		{line: "--port 1 --listen :2", want: "cannot be combined"},
		{line: "--bind 127.0.0.1 10.0.0.1", want: "one address"},
		{line: "redis-server --replicaof a 6379", want: "--replicaof"},
		{line: "redis-server --user app on >hush", want: "--aclfile"},
		{line: "redis-server", env: "REDIS_PASSWORD=hush", want: "REDLOCK_REQUIREPASS"},
		{line: "redis-server", env: "REDIS_ARGS=--save 1 1 --requirepass hush", want: "REDLOCK_REQUIREPASS"},
	} {
		if _, err := parseRedisLine(test.line, test.env); err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
