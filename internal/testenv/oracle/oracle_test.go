package oracle

import "testing"

func serverOf(t *testing.T, info string) Server {
	t.Helper()
	server, err := parseInfo("$99\r\n# Server\r\n" + info + "\r\n")
	if err != nil {
		t.Fatal(err)
	}
	return server
}

func TestServersAreIdentified(t *testing.T) {
	valkey := serverOf(t, "redis_version:7.2.4\r\nvalkey_version:9.1.0\r\nos:Linux 6.1.0 aarch64")
	if !valkey.Valkey || valkey.X86 || valkey.Before(7, 2) || !valkey.Before(7, 4) {
		t.Errorf("Valkey on arm64: got %+v", valkey)
	}
	redis := serverOf(t, "redis_version:8.10.0\r\nos:Linux 6.1.0 x86_64")
	if redis.Valkey || !redis.X86 || redis.Before(8, 4) || !redis.Before(9, 0) {
		t.Errorf("Redis on x86-64: got %+v", redis)
	}
	if server, err := parseInfo("-NOAUTH Authentication required.\r\n"); err == nil {
		t.Errorf("an error reply: got %+v", server)
	}
}

func TestReconcileHidesOnlyWordingAndOldNotation(t *testing.T) {
	redis7, redis8 := serverOf(t, "redis_version:7.0.15\r\nos:x86_64"), serverOf(t, "redis_version:8.8.0\r\nos:x86_64")
	for _, test := range []struct {
		name, ours, theirs string
		sameOn7, sameOn8   bool
	}{
		{"equal replies", ":1\r\n", ":1\r\n", true, true},
		{"wording", "*2\r\n-ERR a\r\n:1\r\n", "*2\r\n-ERR b c\r\n:1\r\n", false, true},
		{"wording of a caught error", "$5\r\nERR a\r\n", "$6\r\nERR bc\r\n", false, true},
		{"another code", "-ERR a\r\n", "-NOPERM a\r\n", false, false},
		{"a refusal by the proxy", "-ERR redlock-proxy: a\r\n", "-ERR a\r\n", false, false},
		{"an error for a value", "-ERR a\r\n", "$5\r\nERR a\r\n", false, false},
		{"a difference after an error", "-ERR a\r\n:1\r\n", "-ERR b\r\n:2\r\n", false, false},
		{"an error inside a string", "$9\r\nx\r\n-ERR a\r\n", "$9\r\nx\r\n-ERR b\r\n", false, false},
		{"a missing reply", "-ERR a\r\n", "-ERR a\r\n:1\r\n", false, false},
		{"an extra reply", "-ERR a\r\n:1\r\n", "-ERR a\r\n", false, false},
		{"null and an empty string", "$-1\r\n", "$0\r\n\r\n", false, false},
		{"old notation", "$3\r\n0.1\r\n,1e-7\r\n", "$19\r\n0.10000000000000001\r\n,9.9999999999999995e-08\r\n", true, false},
		{"old notation in the proxy", ",0.10000000000000001\r\n", ",0.1\r\n", false, false},
		{"another string", "$2\r\n01\r\n", "$1\r\n1\r\n", false, false},
		{"another number", ",0.1\r\n", ",0.10000000000000002\r\n", false, false},
	} {
		on7, on8 := redis7.Reconcile(test.ours, test.theirs), redis8.Reconcile(test.ours, test.theirs)
		if (on7 == test.ours) != test.sameOn7 || (on8 == test.ours) != test.sameOn8 {
			t.Errorf("%s: got %q on Redis 7.0 and %q on Redis 8 for %q", test.name, on7, on8, test.ours)
		}
	}
}

func TestReconcileHidesAnOverflowOnlyOnOtherProcessors(t *testing.T) {
	const smallest, largest = ":-9223372036854775808\r\n", ":9223372036854775807\r\n"
	x86, arm := serverOf(t, "redis_version:8.8.0\r\nos:x86_64"), serverOf(t, "redis_version:8.8.0\r\nos:aarch64")
	if got := arm.Reconcile(smallest+smallest, largest+":1\r\n"); got != smallest+":1\r\n" {
		t.Errorf("arm64: got %q", got)
	}
	if got := x86.Reconcile(smallest, largest); got != largest {
		t.Errorf("x86-64: got %q", got)
	}
}
