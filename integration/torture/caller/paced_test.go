//go:build linux

package caller

import (
	"io"
	"net"
	"slices"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/ledger"
)

// fakeProxy answers the commands of one connection with replies, and then closes it.
func fakeProxy(t *testing.T, replies ...string) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		if c, err := listener.Accept(); err == nil {
			commands := harness.NewConn(c)
			for _, reply := range replies {
				_, _ = commands.Read()
				_, _ = io.WriteString(c, reply+"\r\n")
			}
			_ = c.Close()
		}
	}()
	return listener.Addr().String()
}

func newTestJob(t *testing.T, proxies ...string) *job {
	crew := &Crew{Ledger: ledger.NewStrict(), Proxies: proxies}
	j := &job{caller: crew.newCallers("test", 1)[0], load: NewPaced(crew), key: "k"}
	t.Cleanup(j.load.close)
	return j
}

// kindsFound omits slow replies, which depend on the machine.
func kindsFound(j *job) (kinds []ledger.Kind) {
	for _, f := range j.crew.Ledger.Findings() {
		if f.Kind != ledger.Slow {
			kinds = append(kinds, f.Kind)
		}
	}
	return kinds
}

func TestJobsReportWhatRedisWouldNotAnswer(t *testing.T) {
	alone := func(j *job) { j.alone(scriptStyle) }
	for _, tt := range []struct {
		name    string
		replies []string // of each proxy
		run     func(*job)
		want    ledger.Kind
	}{
		{"error", []string{"-NOQUORUM"}, alone, ledger.Error},
		{"error in EXEC", []string{"*1\r\n-NOQUORUM"}, func(j *job) { j.call(0, "EXEC") }, ledger.Error},
		{"closed connection", nil, alone, ledger.Error},
		{"free lock denied", []string{"$-1"}, alone, ledger.Wrong},
		{"no winner", []string{"$-1"}, func(j *job) { j.race(scriptStyle) }, ledger.Wrong},
		{"released lock denied", []string{"$-1"}, func(j *job) { j.newLock(scriptStyle, 0).takeReleased() }, ledger.Stuck},
	} {
		j := newTestJob(t, fakeProxy(t, tt.replies...), fakeProxy(t, tt.replies...))
		tt.run(j)
		if got := kindsFound(j); !slices.Equal(got, []ledger.Kind{tt.want}) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestExecMustReturnNilExactlyAfterAWrite(t *testing.T) {
	for _, tt := range []struct {
		write bool
		exec  string
		want  []ledger.Kind
	}{
		{true, "*-1", nil},
		{true, "*1\r\n:0", []ledger.Kind{ledger.Wrong}},
		{false, "*1\r\n:0", nil},
		{false, "*-1", []ledger.Kind{ledger.Wrong}},
	} {
		j := newTestJob(t, fakeProxy(t, "+OK", "+OK", "+QUEUED", tt.exec), fakeProxy(t, "+OK", ":1"))
		j.watchAround(tt.write)
		if got := kindsFound(j); !slices.Equal(got, tt.want) {
			t.Errorf("write %v, EXEC %q: got %v, want %v", tt.write, tt.exec, got, tt.want)
		}
	}
}

func TestOnlyCommandsInFlightOnAFailingProxyAreUnknown(t *testing.T) {
	j := newTestJob(t, fakeProxy(t), fakeProxy(t))
	ping := pipeline{{"PING"}}
	failing, healthy := j.begin(j.load.get(0), ping), j.begin(j.load.get(1), ping)
	j.load.FailOver(0, func() {})
	if op := failing()[0]; op.Reply != ledger.Interrupted || len(kindsFound(j)) > 0 {
		t.Errorf("failing proxy: got %s and %v, want an unknown outcome", op.Reply, kindsFound(j))
	}
	if op := healthy()[0]; !op.Failed() {
		t.Errorf("other proxy: got %s, want an error", op.Reply)
	}
	if j.load.get(0).to.proxy != 1 {
		t.Error("a new command goes to the failed proxy")
	}
	if j.load.Restore(0); j.load.get(0).to.proxy != 0 {
		t.Error("a new command avoids the restored proxy")
	}
}
