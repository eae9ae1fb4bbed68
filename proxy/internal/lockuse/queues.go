package lockuse

import (
	"bytes"
	"hash/crc32"
	"slices"
	"strings"
	"unicode"
)

// This file recognizes job queues by their commands. A queue works on the masters while it is short,
// but its first backlog fills a group. The lists and sorted sets of fair locks and semaphores get
// similar commands, so each rule also says how they differ.

// maxJobParts bounds the elements and the records of a unit that are compared with each other.
const maxJobParts = 64

// queueUse is what clients do with a list or a sorted set.
type queueUse struct {
	getsJobs bool // its elements are messages, or the names of messages
	polled   bool // clients take or read its first elements
	movesTo  *key // the list to which clients move its elements
	movesIn  bool // it gets elements from another list
}

// jobParts is what a unit has done that could add a job. It refers to values, and ends with the unit.
type jobParts struct {
	elements []element
	records  [][]byte // the names of the keys and fields that got a message
	admits   bool     // the unit counts a collection, as a semaphore does before it adds a holder
}

type element struct {
	of    *key
	value []byte
}

// noteQueueing examines a command of a unit. keys are all keys of the command.
func (r *Recognizer) noteQueueing(u *unit, command string, args [][]byte, keys []*key, e effect) {
	switch k, last := keys[0], args[len(args)-1]; command {
	case "lpush", "rpush", "zadd":
		if len(u.job.elements) < maxJobParts {
			u.job.elements = append(u.job.elements, element{k, last})
		}
		if command != "zadd" && r.withdrawn[crc32.ChecksumIEEE(last)] {
			k.evidence |= recycled
		}
	case "lrem":
		r.withdrawn[crc32.ChecksumIEEE(last)] = true
	case "lmove", "blmove", "rpoplpush", "brpoplpush":
		destination := keys[len(keys)-1]
		k.queue.polled = true
		k.queue.movesTo = destination
		destination.queue.movesIn = true
	case "lpop", "rpop", "blpop", "brpop", "lmpop", "blmpop", "zpopmin", "zpopmax", "bzpopmin", "bzpopmax", "zmpop", "bzmpop", "zrange", "zrangebyscore":
		for _, polled := range keys {
			polled.queue.polled = true
		}
	case "zcard", "zcount", "zrank", "scard", "hlen", "llen":
		u.job.admits = true
	case "set", "setex", "psetex", "hset", "hmset":
		if e&creates == 0 { // otherwise the value is a lock's token
			u.job.noteRecords(args)
		}
	}
}

// noteRecords remembers the key and the field under which a command stores a message.
func (j *jobParts) noteRecords(args [][]byte) {
	for i := 2; i < len(args) && len(j.records) < maxJobParts; i++ {
		if isMessage(args[i]) {
			j.records = append(j.records, args[1], args[i-1])
		}
	}
}

// markQueues marks the collections to which a complete unit has added a job.
func (j *jobParts) markQueues() {
	if j.admits {
		return
	}
	for _, e := range j.elements {
		if isMessage(e.value) || slices.ContainsFunc(j.records, e.names) {
			e.of.queue.getsJobs = true
		}
	}
}

// names reports whether the element is the name of a record, or its last part.
func (e element) names(record []byte) bool {
	prefix, found := bytes.CutSuffix(record, e.value)
	return found && (len(prefix) == 0 || strings.IndexByte(":/.|#_-", prefix[len(prefix)-1]) >= 0)
}

// isMessage reports whether a value is serialized data, and not a token or an ID.
func isMessage(value []byte) bool {
	const maxToken, maxBinaryToken = 128, 32
	isJSON := bytes.HasPrefix(value, []byte(`{"`)) && bytes.HasSuffix(value, []byte("}"))
	if isJSON || len(value) > maxToken {
		return true
	}
	// A binary token is shorter than one that is written as text.
	return len(value) > maxBinaryToken && bytes.ContainsFunc(value, unicode.IsControl)
}

// isJobQueue reports whether clients add jobs to the family and poll it, or move jobs out of it.
func (f *family) isJobQueue() bool {
	servesALock := f.named || f.rank == certain
	isTemporary := (f.inside|f.outside)&expires != 0 // waiters and signals expire, but jobs must not
	if servesALock || isTemporary {
		return false
	}
	getsJobs := slices.ContainsFunc(f.keys, func(k *key) bool { return k.queue.getsJobs })
	polled := slices.ContainsFunc(f.keys, func(k *key) bool { return k.queue.polled })
	return getsJobs && polled || slices.ContainsFunc(f.keys, (*key).isDrainedIntoList)
}

// isDrainedIntoList reports whether elements pass through the list and a second one, and never return as permits do.
func (k *key) isDrainedIntoList() bool {
	if k.queue.movesTo == nil || k.queue.movesIn || k.evidence&recycled != 0 {
		return false
	}
	return k.list.pushes > 0 || k.queue.movesTo.list.pops > 0
}
