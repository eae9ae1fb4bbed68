package e2e

import (
	"strings"
	"testing"
	"time"
)

// TestWhyDidMyJobRunTwice: a worker takes longer than its lock lasts, and another
// one begins. REDLOCK OVERRUNS, the log and the metrics tell it, without tokens.
func TestWhyDidMyJobRunTwice(t *testing.T) {
	p := startProxy(t, startMasters(t, 3), "--log-locks", "cron:*")
	slow, next := dial(t, p.Addr), dial(t, p.Addr)
	expect(t, slow, "+OK", "CLIENT", "SETNAME", "worker-1")
	expect(t, slow, "+OK", "SET", "cron:report", "secret-1", "NX", "PX", "100")
	time.Sleep(300 * time.Millisecond) // the job
	expect(t, next, "+OK", "SET", "cron:report", "secret-2", "NX", "PX", "60000")
	expect(t, slow, ":0", "DELEX", "cron:report", "IFEQ", "secret-1")

	waitLog(t, p, "ms late; another client holds it")
	overruns := redisCLI(t, p.Addr, "REDLOCK OVERRUNS\n")
	_, metrics, err := p.Get("/metrics")
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ where, text, want string }{
		{"REDLOCK OVERRUNS", overruns, "cron:report"},
		{"REDLOCK OVERRUNS", overruns, slow.LocalAddr().String() + " worker-1"},
		{"REDLOCK OVERRUNS", overruns, "ms late; another client holds it"},
		{"the log", p.Log(), `msg="lock taken" key=cron:report`},
		{"/metrics", metrics, `redlock_proxy_overruns_total{result="taken"} 1`},
	} {
		if !strings.Contains(test.text, test.want) {
			t.Errorf("%s does not say %q:\n%s", test.where, test.want, test.text)
		}
		if strings.Contains(test.text, "secret") {
			t.Errorf("%s shows a token:\n%s", test.where, test.text)
		}
	}
}
