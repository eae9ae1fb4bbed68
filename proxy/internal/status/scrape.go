package status

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
)

// Certificate is one that is in use.
type Certificate interface {
	ShownTo() string // "clients" or "masters"
	Expires() time.Time
}

// present collects what is read at the scrape: how the masters, the certificates and the
// Redis of --data are, and what others have counted.
type present struct {
	*Config
	verdict func() health.Verdict
}

// Describe names no families: which there are depends on how things are.
func (present) Describe(chan<- *prometheus.Desc) {}

// Collect asks for the present state.
func (p present) Collect(ch chan<- prometheus.Metric) {
	show, verdict := shower(ch), p.verdict()
	show.gauge("embedded_masters", "Number of in-memory masters. If not 0, locks are in this process's memory only.", float64(p.EmbeddedMasters), nil)
	if p.Queue != nil {
		show.gauge("queue_length", "Queued acquires.", float64(p.Queue.Len()), nil)
	}
	for _, c := range p.Certificates {
		if t := c.Expires(); !t.IsZero() {
			show.gauge("certificate_expiry_timestamp_seconds", "Expiry of the active TLS certificate as Unix time, by peer.", float64(t.Unix()), labels{"to": c.ShownTo()})
		}
	}
	if p.Data != nil {
		_, up := p.Data.State()
		show.gauge("data_up", "1 if the data backend is reachable, 0 if not.", oneIf(up), nil)
		strays, _ := p.Data.Strays()
		show.counter("unprotected_locks_total", "Apparent lock commands forwarded to the data backend because the key does not match --lock-keys.", uint64(strays), nil)
		show.counter("mixed_commands_total", "Commands and transactions that used lock keys with other keys while all locks were on the data backend.", uint64(p.Data.Usage().Report().Mixed), nil)
	}
	if p.Hazards != nil {
		show.gauge("lock_keys_differ", "1 if another proxy of this application has other --lock-keys while locks are not on the data backend.", oneIf(verdict.Has(finding.LockKeysDiffer)), nil)
		show.gauge("lock_keys_on_backend", "1 if the data backend has keys that match --lock-keys while locks are on the masters.", oneIf(verdict.Has(finding.LockKeysOnBackend)), nil)
	}
	if p.Migration != nil {
		show.gauge("migration_phase", "Always 1; the label says where locks are.", 1, labels{"phase": p.Migration.PhaseName()})
	}
	if p.Locks != nil {
		show.verdict(verdict)
		show.masters(p.Locks)
		show.quorum(p.Locks)
		show.stop(p.Locks.OKToStop())
	}
}

// shower is where to send metrics to.
type shower chan<- prometheus.Metric

type labels = prometheus.Labels

func (ch shower) gauge(name, help string, v float64, l labels) {
	ch <- prometheus.MustNewConstMetric(prometheus.NewDesc("redlock_proxy_"+name, help, nil, l), prometheus.GaugeValue, v)
}

func (ch shower) counter(name, help string, n uint64, l labels) {
	ch <- prometheus.MustNewConstMetric(prometheus.NewDesc("redlock_proxy_"+name, help, nil, l), prometheus.CounterValue, float64(n))
}

func (ch shower) masters(locks Locks) {
	seen := map[string]bool{} // a master that is listed twice would spoil the scrape
	for _, r := range locks.Report() {
		if name := label(r.Name); !seen[name] {
			seen[name] = true
			ch.master(name, &r)
		}
	}
}

// masterStates are those of [health.Master]. All are shown, so that no series ends when
// the master is in another one.
var masterStates = [...]string{"votes", "connecting", "down", "does not vote", "no member"}

func (ch shower) master(name string, r *health.Master) {
	its := labels{"master": name}
	ch.gauge("master_votes", "1 if the master's replies count as votes, 0 if not.", oneIf(r.Votes), its)
	for _, state := range masterStates {
		ch.gauge("master_state", "1 for the state that the master is in, 0 for the others.", oneIf(state == r.State), labels{"master": name, "state": state})
	}
	ch.gauge("master_refuses_locks", "1 if the master votes but rejects new locks; the reason is its error reply.", oneIf(r.Refuses != ""), labels{"master": name, "reason": label(r.Refuses)})
	ch.gauge("master_queue_length", "Calls to the master that are queued or in flight.", float64(r.Queue), its)
	ch.gauge("master_latency_seconds", "Recent round-trip time of a batch to the master.", r.Latency.Seconds(), its)
	ch.gauge("master_write_latency_seconds", "Typical duration of the slowest write to the master in a second; 0 without recent writes.", r.WriteLatency.Seconds(), its)
	for reason, n := range r.Failures {
		ch.counter("master_failures_total", "Calls to the master that gave no vote, by reason.", n, labels{"master": name, "reason": label(reason)})
	}
	ch.gauge("master_restoring", "1 during a resync or delayed restart of the master, 0 otherwise.", oneIf(r.Restoring), its)
	if r.VotesIn > 0 {
		ch.gauge("master_votes_again_timestamp_seconds", "Latest end of the master's delayed restart, as Unix time. Present only during that wait.", float64(time.Now().Add(r.VotesIn).UnixMilli())/1000, its)
	}
	ch.memory(r.Memory, its)
	ch.gauge("master_owed", "Keys in the master's repair backlog.", float64(r.Owed), its)
	ch.gauge("master_owed_seconds", "Age of the oldest key in the master's repair backlog; 0 if it is empty.", r.OwedFor.Seconds(), its)
	ch.counter("master_clock_steps_total", "Steps of the master's clock beyond --clock-drift.", r.Clock.Steps, its)
	ch.gauge("master_clock_last_step_seconds", "Size of the master's last clock step; 0 if there was none.", r.Clock.LastStep.Seconds(), its)
	if r.Clock.Known {
		ch.gauge("master_clock_offset_seconds", "How far the master's wall clock is ahead of this machine's.", r.Clock.Offset.Seconds(), its)
	}
}

// quorum shows what the masters are good for, and what came of rounds, restarts and messages.
func (ch shower) quorum(locks Locks) {
	q, err := locks.DB(0)
	if err != nil {
		return
	}
	_, need := q.Size()
	ch.gauge("quorum_size", "Masters needed for a quorum.", float64(need), nil)
	wait, _ := locks.RecoveryWait()
	ch.gauge("recovery_wait_seconds", "How long locking would stop if a majority of the masters restarted now; 0 with durable masters.", wait.Seconds(), nil)
	bus := locks.Bus().Stats()
	for _, t := range engineTotals(locks, bus) {
		ch.counter(t.metric, t.help, t.value, t.labels)
	}
	const subscribed = "Channels and patterns that clients subscribe to."
	ch.gauge("subscriptions", subscribed, float64(bus.Channels), labels{"kind": "channel"})
	ch.gauge("subscriptions", subscribed, float64(bus.Patterns), labels{"kind": "pattern"})
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// label makes a text from a master fit for a label, which must be UTF-8.
func label(s string) string { return strings.ToValidUTF8(s, "?") }
