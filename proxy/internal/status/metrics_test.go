package status

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// somebody is a client.
type somebody struct{}

func (somebody) ID() int64    { return 7 }
func (somebody) Addr() string { return "10.1.1.1:5" }
func (somebody) Name() string { return "worker" }

func (somebody) Identity() *grants.Identity { return somebodysIdentity }

var somebodysIdentity = func() *grants.Identity {
	i := &grants.Identity{Addr: somebody{}.Addr()}
	i.SetName(somebody{}.Name())
	return i
}()

// scrape returns what Prometheus would read.
func scrape(t *testing.T, m *Journal) string {
	t.Helper()
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != 200 {
		t.Fatalf("status %d: %s", w.Code, w.Body)
	}
	return w.Body.String()
}

func TestMetricsShowWhatWasCounted(t *testing.T) {
	locks := locktest.Three()
	locks.Quorum.Stats.Undone.Add(4)
	locks.Quorum.Stats.Repairs.Add(5)
	locks.Quorum.Stats.NotOwed.Add(6)
	locks.Counted[membership.Resynchronised] = 2
	locks.Reports[2].Restoring = true
	locks.Reports[2].Clock = health.Clock{Steps: 1, LastStep: -time.Hour}
	locks.Reports[0].Clock = health.Clock{Known: true, Offset: 1500 * time.Millisecond}
	m := newJournal(locks)
	m.operation(commands.KindAcquire, resultApplied, 300*time.Microsecond)
	m.operation(commands.KindAcquire, resultHeld, 2*time.Millisecond)
	m.operation(commands.KindRelease, resultNoQuorum, 50*time.Millisecond)
	m.Refused(somebody{}, commands.KindExtend, nil, &fault.Error{})
	m.Connected()
	m.Connected()
	m.Disconnected()
	m.Rejected(MaxClients, "", "")
	m.ProtocolError()
	m.Delivered()
	m.Command(0)
	m.Command(0)
	m.NotServed(somebody{}, []byte("NOPE"), "")
	m.AuthFailed(somebody{})
	body := scrape(t, m)
	for _, want := range []string{
		`redlock_proxy_operations_total{kind="acquire",result="applied"} 1`,
		`redlock_proxy_operations_total{kind="acquire",result="held"} 1`,
		`redlock_proxy_operations_total{kind="release",result="no_quorum"} 1`,
		`redlock_proxy_operations_total{kind="extend",result="invalid"} 1`,
		`redlock_proxy_operations_total{kind="read",result="read"} 0`,
		`redlock_proxy_operation_duration_seconds_bucket{kind="acquire",le="0.0001"} 0`,
		`redlock_proxy_operation_duration_seconds_bucket{kind="acquire",le="0.0005"} 1`,
		`redlock_proxy_operation_duration_seconds_bucket{kind="acquire",le="1"} 2`,
		`redlock_proxy_operation_duration_seconds_count{kind="extend"} 0`,
		`redlock_proxy_connections 1`,
		`redlock_proxy_connections_accepted_total 2`,
		`redlock_proxy_connections_rejected_total{reason="max_clients"} 1`,
		`redlock_proxy_connections_rejected_total{reason="protected_mode"} 0`,
		`redlock_proxy_protocol_errors_total 1`,
		`redlock_proxy_commands_total{command="ping"} 2`,
		`redlock_proxy_commands_refused_total 1`,
		`redlock_proxy_auth_failures_total 1`,
		`redlock_proxy_master_votes{master="10.0.0.1:7001"} 1`,
		`redlock_proxy_master_votes{master="10.0.0.3:7003"} 0`,
		`redlock_proxy_master_state{master="10.0.0.3:7003",state="down"} 1`,
		`redlock_proxy_master_state{master="10.0.0.3:7003",state="votes"} 0`,
		`redlock_proxy_master_state{master="10.0.0.1:7001",state="votes"} 1`,
		`redlock_proxy_master_queue_length{master="10.0.0.1:7001"} 3`,
		`redlock_proxy_master_latency_seconds{master="10.0.0.2:7002"} 0.00025`,
		`redlock_proxy_master_failures_total{master="10.0.0.3:7003",reason="down"} 7`,
		`redlock_proxy_quorum_ready 1`,
		`redlock_proxy_quorum_size 2`,
		`redlock_proxy_undo_total{result="undone"} 4`,
		`redlock_proxy_undo_total{result="left_to_ttl"} 6`,
		`redlock_proxy_repairs_total 5`,
		`redlock_proxy_owed_dropped_total 6`,
		`redlock_proxy_master_owed{master="10.0.0.3:7003"} 9`,
		`redlock_proxy_master_owed_seconds{master="10.0.0.3:7003"} 14`,
		`redlock_proxy_master_restoring{master="10.0.0.1:7001"} 0`,
		`redlock_proxy_master_restoring{master="10.0.0.3:7003"} 1`,
		`redlock_proxy_restorations_total{way="resynchronised"} 2`,
		`redlock_proxy_restorations_total{way="operator"} 0`,
		`redlock_proxy_master_clock_offset_seconds{master="10.0.0.1:7001"} 1.5`,
		`redlock_proxy_master_clock_steps_total{master="10.0.0.3:7003"} 1`,
		`redlock_proxy_master_clock_last_step_seconds{master="10.0.0.3:7003"} -3600`,
		`redlock_proxy_messages_published_total{result="no_quorum"} 0`,
		`redlock_proxy_messages_delivered_total 1`,
		`redlock_proxy_build_info{goversion="go`,
		`version="1.2.3"`,
		"go_goroutines ",
		"process_start_time_seconds ",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("the scrape lacks %s", want)
		}
	}
}

func TestMetricsKeepToPrometheusConventions(t *testing.T) {
	body := scrape(t, newJournal(locktest.Three()))
	problems, err := promlint.New(strings.NewReader(body)).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}

// A master's name and reason come from outside; a scrape must survive them,
// and a master that is listed twice.
func TestMetricsSurviveOddNames(t *testing.T) {
	odd := health.Master{Name: "m\xff\"\n", State: "\x80", Failures: map[string]uint64{"\xfe": 1}}
	body := scrape(t, newJournal(locktest.New(odd, odd)))
	if want := `redlock_proxy_master_failures_total{master="m?\"\n",reason="?"} 1`; !strings.Contains(body, want) {
		t.Errorf("the scrape lacks %s", want)
	}
}

func TestResultOfAnOperation(t *testing.T) {
	var (
		applied = redlock.Outcome{Case: redlock.CaseAbsent, Applied: true}
		absent  = redlock.Outcome{Case: redlock.CaseAbsent}
		foreign = redlock.Outcome{Case: redlock.CaseOther}
		unknown = redlock.Outcome{Err: errors.New("unknown")}
	)
	for _, test := range []struct {
		kind commands.Kind
		outs []redlock.Outcome
		want result
	}{
		{commands.KindAcquire, []redlock.Outcome{applied}, resultApplied},
		{commands.KindAcquire, []redlock.Outcome{foreign}, resultHeld},
		{commands.KindRelease, []redlock.Outcome{absent}, resultAbsent},
		{commands.KindRelease, []redlock.Outcome{unknown}, resultNoQuorum},
		{commands.KindRead, []redlock.Outcome{foreign}, resultRead},
		{commands.KindRead, []redlock.Outcome{absent, unknown}, resultNoQuorum},
		{commands.KindDelete, []redlock.Outcome{absent, applied, absent}, resultApplied},
		{commands.KindScript, nil, resultRead},
	} {
		if got := resultOf(test.kind, test.outs); got != test.want {
			t.Errorf("%v with %d outcomes: %v, want %v", test.kind, len(test.outs), got, test.want)
		}
	}
}

func TestCountingAnOperationDoesNotAllocate(t *testing.T) {
	m := newJournal(locktest.Three())
	if n := testing.AllocsPerRun(100, func() { m.operation(commands.KindAcquire, resultApplied, time.Millisecond) }); n != 0 {
		t.Errorf("%v allocations, want none", n)
	}
}

func BenchmarkCountingAnOperation(b *testing.B) {
	m := newJournal(locktest.Three())
	b.ReportAllocs()
	for b.Loop() {
		m.operation(commands.KindAcquire, resultApplied, time.Millisecond)
	}
}
