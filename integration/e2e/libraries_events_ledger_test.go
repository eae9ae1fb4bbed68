package e2e

import (
	"maps"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// jobLedger collects the lines that one instance of a [workload] reports.
type jobLedger struct {
	mu                       sync.Mutex // guards all fields
	accepted, rejected, done map[int]bool
	failures                 map[string]int // by kind
}

func newJobLedger() *jobLedger {
	return &jobLedger{accepted: map[int]bool{}, rejected: map[int]bool{}, done: map[int]bool{}, failures: map[string]int{}}
}

func (l *jobLedger) record(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	verb, rest, _ := strings.Cut(line, " ")
	number, message, _ := strings.Cut(rest, " ")
	job, _ := strconv.Atoi(number) // an error line has no job
	switch verb {
	case "accepted":
		l.accepted[job] = true
	case "done":
		l.done[job] = true
	case "rejected":
		l.rejected[job] = true
		l.failures[failureKind(message)]++
	case "error":
		l.failures[failureKind(rest)]++
	}
}

// disconnected is the kind of failure that the end of a connection causes, on Redis too.
const disconnected = "disconnected"

var disconnectedMessage = regexp.MustCompile(`ECONNREFUSED|ECONNRESET|EPIPE|[Cc]onnection (refused|reset|closed by server)|[Bb]roken pipe|^EOF$` +
	`|^missed result$` + // Celery reads its results before it subscribes again, and misses one that arrives in between
	`|or connection closed$`) // rueidis's error for a cached read that was in flight

// failureKind is the message itself, unless it only says that the client's own connection has ended.
func failureKind(message string) string {
	if disconnectedMessage.MatchString(message) && !strings.Contains(message, "redlock-proxy") {
		return disconnected
	}
	return message
}

// jobTally counts jobs by their state.
type jobTally struct {
	unanswered int // neither accepted nor rejected
	rejected   int
	pending    int // accepted, but not done
	done       int
}

// open counts the jobs that are lost, unless they are still under way.
func (n jobTally) open() int { return n.unanswered + n.pending }

func (l *jobLedger) tally(first, last int) (n jobTally) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for job := first; job <= last; job++ {
		switch {
		case l.rejected[job]:
			n.rejected++
		case !l.accepted[job]:
			n.unanswered++
		case l.done[job]:
			n.done++
		default:
			n.pending++
		}
	}
	return n
}

func (l *jobLedger) failuresByKind() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.failures)
}
