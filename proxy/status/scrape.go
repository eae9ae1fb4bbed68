package status

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redlock-proxy/redlock/health"
)

// Certificate is one that is in use.
type Certificate interface {
	ShownTo() string // "clients" or "masters"
	Expires() time.Time
}

// present collects what is read at the scrape: how the masters, the certificates and the
// Redis of --data are, and what others have counted.
type present struct{ *Config }

// Describe names no families: which there are depends on how things are.
func (present) Describe(chan<- *prometheus.Desc) {}

// Collect asks for the present state.
func (p present) Collect(ch chan<- prometheus.Metric) {
	show := shower(ch)
	show.gauge("embedded_masters", "Number of in-memory masters. If not 0, locks are in this process's memory only.", float64(p.EmbeddedMasters), nil)
	if p.Queue != nil {
		show.gauge("queue_length", "Acquires that wait for their turn.", float64(p.Queue.Len()), nil)
	}
	for _, c := range p.Certificates {
		if t := c.Expires(); !t.IsZero() {
			show.gauge("certificate_expiry_timestamp_seconds", "When the certificate in use expires, as Unix time, by whom it is shown to.", float64(t.Unix()), labels{"to": c.ShownTo()})
		}
	}
	if p.Data != nil {
		_, up := p.Data.State()
		show.gauge("data_up", "1 if the Redis of --data answers, else 0.", oneIf(up), nil)
		strays, _ := p.Data.Strays()
		show.counter("unprotected_locks_total", "Commands that took what looks like a lock on the Redis of --data, for its key is not among --lock-keys.", uint64(strays), nil)
	}
	if p.Locks != nil {
		show.masters(p.Locks)
		show.quorum(p.Locks)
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
	ch.gauge("master_votes", "1 if the master's answers are counted, 0 if not.", oneIf(r.Votes), its)
	for _, state := range masterStates {
		ch.gauge("master_state", "1 for the state that the master is in, 0 for the others.", oneIf(state == r.State), labels{"master": name, "state": state})
	}
	ch.gauge("master_refuses_locks", "1 if the master takes no new locks, though it votes; the reason has its own words.", oneIf(r.Refuses != ""), labels{"master": name, "reason": label(r.Refuses)})
	ch.gauge("master_queue_length", "Calls that wait to be sent to the master or for its answer.", float64(r.Queue), its)
	ch.gauge("master_latency_seconds", "Recent time from sending a batch to the master to its answer.", r.Latency.Seconds(), its)
	for reason, n := range r.Failures {
		ch.counter("master_failures_total", "Calls to the master that gave no vote, by reason.", n, labels{"master": name, "reason": label(reason)})
	}
	ch.gauge("master_restoring", "1 while the master is given locks that it may have lost, or their end is awaited; 0 if not.", oneIf(r.Restoring), its)
	if r.VotesIn > 0 {
		ch.gauge("master_votes_again_timestamp_seconds", "When the master votes again at the latest, because every lock that it may have forgotten has ended, in seconds since 1970. Only there while that is awaited.", float64(time.Now().Add(r.VotesIn).UnixMilli())/1000, its)
	}
	ch.gauge("master_owed", "Keys of which the master may have missed something, which it is given when it is back.", float64(r.Owed), its)
	ch.gauge("master_owed_seconds", "How long ago that was of the oldest of them; 0 if there is none.", r.OwedFor.Seconds(), its)
	ch.counter("master_clock_steps_total", "How often the master's clock moved by more than --clock-drift allows.", r.Clock.Steps, its)
	ch.gauge("master_clock_last_step_seconds", "By how much it did so the last time; 0 if never.", r.Clock.LastStep.Seconds(), its)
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
	h := locks.Health()
	ch.gauge("quorum_size", "Masters that an operation needs.", float64(need), nil)
	ch.gauge("quorum_ready", "1 if enough masters vote for locks that are held to be extended and released, 0 if not.", oneIf(h.Ready), nil)
	ch.gauge("locks_available", "1 if new locks can be had, 0 if not.", oneIf(h.Tone != health.NoLocks), nil)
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
