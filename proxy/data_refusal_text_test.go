package proxy

import (
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
)

const whyInMulti = "send it before MULTI or after EXEC"

// With a data backend, a refusal must not deny what the proxy does serve.
func TestRefusalsAreTrueWithADataBackend(t *testing.T) {
	const inMulti = " inside MULTI is not served: " + whyInMulti
	_, addr := serveData(t)
	for commands, want := range map[string]string{
		"MULTI; CLIENT ID":                            "CLIENT" + inMulti,
		"MULTI; SET a 1; CLIENT ID":                   "CLIENT" + inMulti,
		"MULTI; SSUBSCRIBE news":                      "SSUBSCRIBE" + inMulti,
		"MULTI; SUNSUBSCRIBE":                         "SUNSUBSCRIBE" + inMulti,
		"MULTI; SET a 1; SUNSUBSCRIBE":                "SUNSUBSCRIBE" + inMulti,
		"MULTI; GET lock:a; SUNSUBSCRIBE":             "SUNSUBSCRIBE" + inMulti,
		"CLIENT REPLY SKIP":                           "CLIENT REPLY SKIP is not served: clients need the reply",
		"XADD lock:a * job 1":                         "XADD is not served: lock keys support only",
		"DUMP lock:a":                                 "DUMP is not served: lock keys support only",
		"RESTORE lock:a 0 x":                          "RESTORE is not served: lock keys support only",
		"BLMPOP 0 1 lock:a LEFT":                      "BLMPOP is not served: multi-key pops are not supported on lock keys",
		"FCALL f 1 lock:a":                            "FCALL is not served: functions are not supported on lock keys",
		"EVAL redis.call('pubsub','numpat') 1 lock:a": "this script",
	} {
		c := realredis.Dial(t, addr, 2)
		var got string
		for command := range strings.SplitSeq(commands, ";") {
			got = c.Do(strings.Fields(command))[0]
		}
		if !strings.HasPrefix(got, "-ERR redlock-proxy: "+want) {
			t.Errorf("%s: got %q, want %q", commands, got, want)
		}
	}
	if got := sayAll(t, addr, "REDLOCK STATUS", "REDLOCK FAILURES"); strings.Contains(got, "keeps locks only") {
		t.Errorf("the status denies the data backend: %s", got)
	}
}
