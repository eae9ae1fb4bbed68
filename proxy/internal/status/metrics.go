package status

import (
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/redlock"
)

// result is how an operation ended, as a metric label.
type result uint8

const (
	resultApplied   result = iota // a quorum did what was asked
	resultHeld                    // a quorum says: another value is there
	resultAbsent                  // a quorum says: nothing is there to release or extend
	resultRead                    // a quorum says what is there; nothing else was asked
	resultNoQuorum                // no quorum: an error
	resultInvalid                 // refused before any master was asked: bad options, TTL, script
	resultAbandoned               // the client left before it could read the reply
	results
)

// String is the result's label.
func (r result) String() string {
	return [...]string{"applied", "held", "absent", "read", "no_quorum", "invalid", "abandoned"}[r]
}

// Rejection is why a connection was not served, as a metric label.
type Rejection uint8

const (
	MaxClients Rejection = iota
	ProtectedMode
	ShuttingDown
	rejections
)

// String is the rejection's label.
func (r Rejection) String() string {
	return [...]string{"max_clients", "protected_mode", "shutdown"}[r]
}

// Cut is why a connection was closed by this side, as a metric label. Those
// that broke the protocol have a counter of their own.
type Cut uint8

const (
	CutIdle          Cut = iota // silent for too long
	CutSlow                     // a command, or the password, did not arrive in time
	CutUnread                   // it does not read what it is sent
	CutOtherProtocol            // HTTP, TLS or something else that is not Redis
	CutMemory                   // it holds most of too much in all, or sent a large command while sockets filled the limit
	CutPanic                    // a fault of this program
	CutBackend                  // its connection to the data backend ended, so an outcome is unknown
	CutMigration                // locks may have migrated before its reply
	CutGap                      // it subscribes, and may have missed a message
	CutUser                     // its user was removed or lost a permission
	CutQuorum                   // the quorum was lost before its reply
	CutReplaced                 // another proxy has served while this one was paused or cut off
	cuts
)

// String is the cut's label.
func (c Cut) String() string {
	return [...]string{"idle", "slow", "unread", "other_protocol", "memory", "panic", "data_backend", "migration", "missed_messages", "user", "no_quorum", "replaced"}[c]
}

func (c Cut) cause() fault.Cause {
	return [cuts]fault.Cause{CutMemory: fault.Limit, CutPanic: fault.Unsupported, CutBackend: fault.Backend, CutMigration: fault.Migration, CutQuorum: fault.NoQuorum}[c]
}

// metrics counts what the proxy does, in a registry of its own. Counting takes
// an atomic addition and no allocation.
type metrics struct {
	registry *prometheus.Registry

	operations     [commands.Kinds][results]counter
	durations      [commands.Kinds]prometheus.Observer
	commands       []counter // by the index of their name
	notServed      counter
	errors         [fault.Counted]counter
	received       atomic.Uint64 // commands
	defaultTTLs    counter
	overruns       [overruns]counter
	delivered      counter
	served, gaveUp prometheus.Observer // of those in line
	read, written  atomic.Uint64       // bytes of commands and replies
	hits, misses   atomic.Uint64       // of keys that were read

	open, buffers     prometheus.Gauge
	kept              prometheus.Gauge
	dataWaiters       prometheus.Gauge
	accepted          counter
	rejected          [rejections]counter
	cut               [cuts]counter
	acceptErrors      counter
	protocolErrors    counter
	handshakeFailures counter
	authFailures      counter
	denials           [acl.Denials]counter
}

// counter is one that INFO and the status page read, too.
type counter struct{ prometheus.Counter }

func (c counter) Load() uint64 {
	var m dto.Metric
	c.Write(&m) // never fails
	return uint64(m.Counter.GetValue())
}

// durationBuckets reach from a fast round on one machine to the longest command at the
// default op timeout, in seconds.
var durationBuckets = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5}

// newMetrics returns the metrics of one proxy.
func newMetrics(c *Config) *metrics {
	m := &metrics{registry: prometheus.NewRegistry()}
	m.countCommands(c.Commands)
	m.countClients()
	build := m.gauge("build_info", "Always 1; the labels identify the build.", prometheus.Labels{"version": c.Version, "goversion": runtime.Version()})
	build.Set(1)
	m.registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// countCommands makes the families about what clients ask for.
func (m *metrics) countCommands(names []string) {
	operations := m.counters("operations_total", "Lock commands by kind and result.", "kind", "result")
	histogram := m.histograms("operation_duration_seconds", "Time from reading a lock command to writing its reply.", "kind", durationBuckets)
	for kind := range commands.Kinds {
		m.durations[kind] = histogram.WithLabelValues(kind.String())
		for r := range results {
			m.operations[kind][r] = operations(kind.String(), r.String())
		}
	}
	others := m.counters("commands_total", "Other commands that were served, by name.", "command")
	for _, name := range names {
		m.commands = append(m.commands, others(name))
	}
	m.notServed = m.counters("commands_refused_total", "Unknown or unsupported commands.")()
	failed := m.counters("errors_total", "Error replies of the proxy, by cause.", "cause")
	for why := range fault.Counted {
		m.errors[why] = failed(causeTexts[why].label)
	}
	m.defaultTTLs = m.counters("default_ttl_total", "Commands that stored a lock without a TTL.")()
	late := m.counters("overruns_total", "Locks released or extended after their expiry, by whether another client acquired them.", "result")
	for what := range overruns {
		m.overruns[what] = late(what.String())
	}
	waits := m.histograms("queue_wait_seconds", "Time that acquires spent queued, by result.", "result", []float64{.001, .01, .1, .5, 1, 5, 10, 60})
	m.served, m.gaveUp = waits.WithLabelValues("granted"), waits.WithLabelValues("gave_up")
	m.delivered = m.counters("messages_delivered_total", "Messages delivered to subscribers.")()
}

// countClients makes the families about connections, and who did not get in.
func (m *metrics) countClients() {
	m.open = m.gauge("connections", "Open client connections.", nil)
	m.buffers = m.gauge("client_buffers_bytes", "Total size of client buffers larger than about 16 KiB.", nil)
	m.kept = m.gauge("locks_kept", "Locks being renewed by REDLOCK KEEP.", nil)
	m.dataWaiters = m.gauge("data_waiting_clients", "Clients whose command waits for the data backend under --data-wait.", nil)
	m.accepted = m.counters("connections_accepted_total", "Accepted client connections.")()
	rejected := m.counters("connections_rejected_total", "Rejected client connections, by reason.", "reason")
	for why := range rejections {
		m.rejected[why] = rejected(why.String())
	}
	cut := m.counters("connections_cut_total", "Client connections that were closed by the proxy, by reason.", "reason")
	for why := range cuts {
		m.cut[why] = cut(why.String())
	}
	m.acceptErrors = m.counters("accept_errors_total", "Failed accepts, usually caused by the open files limit.")()
	m.protocolErrors = m.counters("protocol_errors_total", "Client connections that were closed because they broke the protocol or a limit.")()
	m.handshakeFailures = m.counters("tls_handshake_failures_total", "Failed or timed-out TLS handshakes with clients.")()
	m.authFailures = m.counters("auth_failures_total", "AUTH and HELLO commands with a wrong user or password.")()
	denied := m.counters("acl_denied_total", "Commands denied by an ACL, by missing permission.", "right")
	for d := acl.Allowed + 1; d < acl.Denials; d++ {
		m.denials[d] = denied(d.String())
	}
}

// counters makes a family, and returns what makes the counter of each set of labels.
func (m *metrics) counters(name, help string, labels ...string) func(values ...string) counter {
	family := promauto.With(m.registry).NewCounterVec(prometheus.CounterOpts{Name: "redlock_proxy_" + name, Help: help}, labels)
	return func(values ...string) counter { return counter{family.WithLabelValues(values...)} }
}

func (m *metrics) gauge(name, help string, labels prometheus.Labels) prometheus.Gauge {
	return promauto.With(m.registry).NewGauge(prometheus.GaugeOpts{Name: "redlock_proxy_" + name, Help: help, ConstLabels: labels})
}

func (m *metrics) histograms(name, help, label string, buckets []float64) *prometheus.HistogramVec {
	return promauto.With(m.registry).NewHistogramVec(prometheus.HistogramOpts{Name: "redlock_proxy_" + name, Help: help, Buckets: buckets}, []string{label})
}

// Handler serves the metrics in the Prometheus text format.
func (m *metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{
		ErrorHandling:       promhttp.ContinueOnError, // the rest is worth having
		MaxRequestsInFlight: 4,
		Timeout:             10 * time.Second,
	})
}

// operation counts one lock command. took is the time from reading it to
// handing its reply to the socket.
func (m *metrics) operation(kind commands.Kind, r result, took time.Duration) {
	m.operations[kind][r].Inc()
	m.durations[kind].Observe(took.Seconds())
}

// Command counts a utility command by its index.
func (m *metrics) Command(index int) {
	m.commands[index].Add(1)
}

// looked counts the keys of a lock command that only reads.
func (m *metrics) looked(outs []redlock.Outcome) {
	for i := range outs {
		if outs[i].Case == redlock.CaseAbsent {
			m.misses.Add(1)
		} else {
			m.hits.Add(1)
		}
	}
}

// Waited notes how long somebody was in line, and whether for the lock.
func (m *metrics) Waited(got bool, took time.Duration) {
	if got {
		m.served.Observe(took.Seconds())
	} else {
		m.gaveUp.Observe(took.Seconds())
	}
}

// Passed counts bytes of commands, and of replies.
func (m *metrics) Passed(read, written int) {
	m.read.Add(uint64(read))
	m.written.Add(uint64(written))
}

// Connected counts an accepted connection; Disconnected its end.
func (m *metrics) Connected() {
	m.accepted.Add(1)
	m.open.Inc()
}

func (m *metrics) Disconnected() {
	m.open.Dec()
}

// ProtocolError counts a connection that was closed for what it sent.
func (m *metrics) ProtocolError() {
	m.protocolErrors.Add(1)
}

// DefaultTTL counts a command that stores a lock without a TTL.
func (m *metrics) DefaultTTL() { m.defaultTTLs.Inc() }

// Delivered counts a message for one subscriber.
func (m *metrics) Delivered() {
	m.delivered.Add(1)
}

// resultOf says what came of a lock command, given all its outcomes.
func resultOf(kind commands.Kind, outs []redlock.Outcome) result {
	r := resultAbsent
	for i := range outs {
		switch out := &outs[i]; {
		case out.Err != nil:
			return resultNoQuorum
		case kind == commands.KindAcquire && out.Case == redlock.CaseOther:
			r = resultHeld // though it may have done something to it, as SETNX and PEXPIRE do
		case out.Applied:
			r = resultApplied
		case out.Case != redlock.CaseAbsent && r == resultAbsent:
			r = resultHeld
		}
	}
	if kind == commands.KindRead || len(outs) == 0 {
		return resultRead
	}
	return r
}

// processed is the number of commands that were served.
func (m *metrics) processed() uint64 {
	sum := sumOf(m.commands)
	for kind := range m.operations {
		sum += sumOf(m.operations[kind][:])
	}
	return sum
}

func sumOf(counters []counter) (sum uint64) {
	for _, c := range counters {
		sum += c.Load()
	}
	return sum
}

// AcceptFailed counts a connection that could not be accepted.
func (m *metrics) AcceptFailed() { m.acceptErrors.Inc() }

// Holds notes that the buffers of connections hold so many bytes.
func (m *metrics) Holds(n int64) { m.buffers.Set(float64(n)) }

// Keeps notes that so many more locks are renewed for as long as a connection lives.
func (m *metrics) Keeps(more int) { m.kept.Add(float64(more)) }

// WaitsForData changes the number of clients that wait for the end of a backend outage.
func (m *metrics) WaitsForData(delta int) { m.dataWaiters.Add(float64(delta)) }
