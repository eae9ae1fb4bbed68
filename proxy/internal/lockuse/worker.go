package lockuse

import (
	"bytes"
	"hash/crc32"
	"slices"
	"strings"

	"redlock-proxy/proxy/internal/keyshape"
)

// This file finds workers' names in keys. With a pattern for one worker's key, such as
// "held_by:web-a", the same script of every other worker would be refused.

// maxWorkerCandidates bounds the arguments and the tokens that are compared with a unit's keys.
const maxWorkerCandidates = 64

// fingerprint recognizes a value without keeping it.
type fingerprint struct {
	length int
	sum    uint32
}

func fingerprintOf(value []byte) fingerprint {
	return fingerprint{len(value), crc32.ChecksumIEEE(value)}
}

// noteArguments remembers the arguments that could name a worker.
func (u *unit) noteArguments(args [][]byte) {
	for _, arg := range args[:min(len(args), maxWorkerCandidates-len(u.arguments))] {
		u.arguments = append(u.arguments, fingerprintOf(arg))
	}
}

// noteToken remembers the value with which a command tries to acquire a string.
func (k *key) noteToken(command string, args [][]byte, e effect) {
	isString := command == "set" || command == "setnx"
	if isString && len(args) > 2 && e&(creates|scripted) != 0 {
		k.token = fingerprintOf(args[2])
	}
}

// find returns the part of the key's name that equals a value, and the shape in which that part is an ID.
// It must stand between separators, after a prefix. part is nil if there is none, or if it is already an ID.
func (k *key) find(value fingerprint) (part []byte, shape string) {
	const separators = ":/.|#_-{}"
	isBoundary := func(at int) bool { return at == len(k.name) || strings.IndexByte(separators, k.name[at]) >= 0 }
	for start := len(k.name) - value.length; start > 1 && value.length > 0; start-- {
		end := start + value.length
		if !isBoundary(start-1) || !isBoundary(end) || fingerprintOf(k.name[start:end]) != value {
			continue
		}
		if text := string(k.name[start:end]); hasFixedPart(keyshape.Of(text)) && !keyshape.SoundsLikeLock(text) {
			return k.name[start:end], keyshape.Of(string(k.name[:start]) + "\x00" + string(k.name[end:]))
		}
	}
	return nil, ""
}

// workerName is a part of a key's name that may identify a worker.
type workerName struct {
	key     *key
	part    []byte
	shape   string // of the key, without that part
	isToken bool   // it is the value of another key, and not only an argument
}

// findWorkers compares the names of a unit's keys with its arguments and with the tokens of its locks.
// The longest parts come last.
func findWorkers(u *unit, keys []*key) (names []workerName) {
	for _, k := range keys {
		for _, argument := range u.arguments {
			if part, shape := k.find(argument); part != nil {
				names = append(names, workerName{key: k, part: part, shape: shape})
			}
		}
		for _, lock := range keys[:min(len(keys), maxWorkerCandidates)] {
			if part, shape := k.find(lock.token); part != nil && lock.isLock() && !bytes.Contains(lock.name, part) {
				names = append(names, workerName{key: k, part: part, shape: shape, isToken: true})
			}
		}
	}
	slices.SortStableFunc(names, func(a, b workerName) int { return len(a.part) - len(b.part) })
	return names
}

func (k *key) isLock() bool { return k.evidence&(acquired|ownerChecked) != 0 }

// hideWorkers removes workers' names from the shapes. An argument that names a lock stays, because
// that lock's keys must remain distinct from those of unseen locks.
func (r *Recognizer) hideWorkers() {
	for _, b := range r.bonds {
		for _, name := range b.workers {
			isNamedLock := func(k *key) bool { return k.isLock() && bytes.Contains(k.name, name.part) }
			if name.isToken || !slices.ContainsFunc(b.keys, isNamedLock) {
				name.key.shape = name.shape
			}
		}
	}
}

// ownerlessPatterns returns a pattern for all workers if each has a lock that is named after its token,
// such as "node:web-a:lease". Without such a word as "lease", the token may just repeat the lock's name.
func (f *family) ownerlessPatterns() []string {
	pattern := ""
	for _, k := range f.keys {
		if _, shape := k.find(k.token); keyshape.SoundsLikeLock(shape) || keyshape.SoundsLikeLeader(shape) {
			pattern = least(pattern, shape)
		}
	}
	if pattern == "" {
		return nil
	}
	return []string{pattern}
}
