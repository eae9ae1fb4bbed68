package lockuse

import (
	"regexp"
	"strings"
)

// This file recognizes by their names the keys that must stay on the data backend. A window does
// not show an idle queue's jobs, nor that a lock belongs to scripts that did not run.

// library describes the key shapes of a library. It leaves out locks that the library uses alone,
// such as Celery's unacked_mutex.
type library struct {
	reason string
	shapes *regexp.Regexp
	// marker, if set, is the last segment of a key that each queue has. It reveals a custom prefix.
	marker string
	// ordinary is true if an application might give its own lock such a name.
	ordinary bool
}

func queueOf(name string) string { return "it belongs to a job queue of " + name }

var libraries = []library{
	{reason: "sidekiq-unique-jobs is not supported, because its scripts also update global job lists", shapes: regexp.MustCompile(`(^|:)uniquejobs:`)},
	{reason: "asgi-idempotency-header keeps all keys in one set, which outgrows a group", shapes: regexp.MustCompile(`^idempotency-key-(keys$|responses)`)},
	{reason: queueOf("Bull or BullMQ"), shapes: regexp.MustCompile(`^\{?bull\}?:`), marker: "stalled-check"},
	{reason: queueOf("Bee-Queue"), shapes: regexp.MustCompile(`^bq:.+:(id|jobs|waiting|active|delayed|stalling)$`), marker: "stallBlock"},
	{reason: queueOf("GroupMQ"), shapes: regexp.MustCompile(`^groupmq:.+:(ready|processing|delayed|groups|(job|unique):.+)$`)},
	{reason: queueOf("Sidekiq"), shapes: regexp.MustCompile(`^(queues|schedule|retry|dead|processes|stat:(processed|failed))$`), ordinary: true},
	{reason: queueOf("Resque"), shapes: regexp.MustCompile(`(^|:)resque:(queues?|delayed|delayed_queue_schedule|timestamps|failed|workers?|stat)(:|$)`)},
	{reason: queueOf("RQ"), shapes: regexp.MustCompile(`^rq:(queues?|job|wip|scheduled|deferred|finished|failed|results)(:|$)`)},
	{reason: queueOf("Celery"), shapes: regexp.MustCompile(`(^|[:_.-])unacked(_index)?$|_kombu\.binding|celery-task(set)?-meta-`)},
	{reason: queueOf("Dramatiq"), shapes: regexp.MustCompile(`:__(heartbeats__$|acks__\.)`)},
	{reason: queueOf("arq"), shapes: regexp.MustCompile(`^arq:(queue|job|in-progress|retry|result|abort)(:|$)`)},
	{reason: queueOf("asynq"), shapes: regexp.MustCompile(`^asynq:`)},
	{reason: queueOf("Laravel"), shapes: regexp.MustCompile(`queues:.+:(delayed|reserved|notify)$`)},
	{reason: queueOf("Huey"), shapes: regexp.MustCompile(`^huey\.(redis|schedule|results)\.`)},
}

// markStaying gives each family that is a job queue, or belongs to one of the libraries, its reason to stay.
func markStaying(all map[string]*family) {
	prefixes := queuePrefixes(all)
	for _, f := range all {
		f.stays = f.libraryReason(prefixes)
		if f.stays == "" && f.isJobQueue() {
			f.stays = "it is used like a job queue"
		}
	}
}

// queuePrefixes returns the reason for each prefix under which a library's marker exists.
func queuePrefixes(all map[string]*family) map[string]string {
	prefixes := map[string]string{}
	for shape := range all {
		if strings.Count(shape, ":") < 2 { // a marker follows a prefix and a queue's name
			continue
		}
		last := strings.LastIndexByte(shape, ':')
		for _, l := range libraries {
			if l.marker != "" && shape[last+1:] == l.marker {
				prefixes[shape[:last]] = least(prefixes[shape[:last]], l.reason)
			}
		}
	}
	return prefixes
}

// libraryReason returns "" unless the family belongs to one of the libraries.
func (f *family) libraryReason(prefixes map[string]string) string {
	for _, l := range libraries {
		isOwnLock := l.ordinary && (f.rank == certain || f.has(acquired))
		if !isOwnLock && l.shapes.MatchString(f.shape) {
			return l.reason
		}
	}
	for i := range len(f.shape) {
		if f.shape[i] == ':' && prefixes[f.shape[:i]] != "" {
			return prefixes[f.shape[:i]]
		}
	}
	return ""
}
