// Package cgroup reports when socket buffers threaten the memory limit of this process.
//
// cgroup v2 charges socket buffers to the limit, and the kernel kills the process when they fill it.
// They grow without an allocation in the process, so only the kernel knows their size. cgroup v1
// counts them separately, and needs no such check.
//
//	sockets := cgroup.OpenSockets("/")
//	defer sockets.Close()
//	if sockets.FillLimit() {
//		// close a connection
//	}
package cgroup

import (
	"bytes"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"
)

// Sockets reads the memory usage of the cgroup that limits this process. It is safe for concurrent
// use. A nil Sockets stands for a process without a limit in cgroup v2.
type Sockets struct {
	// The files stay open, because a burst of connections can use up the descriptors.
	limit, usage, stat *os.File

	buffers sync.Pool // of *bytes.Buffer
}

// OpenSockets returns nil unless the process has a memory limit in cgroup v2. root is the
// directory that contains proc and the cgroup mount, normally "/".
func OpenSockets(root string) *Sockets {
	dir, found := limitingGroup(root)
	if !found {
		return nil
	}
	s := &Sockets{buffers: sync.Pool{New: func() any { return new(bytes.Buffer) }}}
	for name, file := range map[string]**os.File{"memory.max": &s.limit, "memory.current": &s.usage, "memory.stat": &s.stat} {
		var err error
		if *file, err = os.Open(filepath.Join(dir, name)); err != nil {
			s.Close()
			return nil
		}
	}
	return s
}

// Close closes the files. FillLimit reports false afterwards.
func (s *Sockets) Close() {
	if s == nil {
		return
	}
	for _, file := range []*os.File{s.limit, s.usage, s.stat} {
		_ = file.Close() // it was only read
	}
}

// FillLimit reports whether socket buffers are about to fill the limit. The usage includes garbage,
// so a lower threshold would disconnect ordinary clients. It reports false if a file is unreadable.
//
// Every call reads the files itself. In a burst, a reader can wait for a processor behind thousands of
// other goroutines, which must neither wait for it nor act on its previous result.
func (s *Sockets) FillLimit() bool {
	if s == nil {
		return false
	}
	buffer := s.buffers.Get().(*bytes.Buffer)
	defer s.buffers.Put(buffer)

	limit, limited := parseBytes(read(s.limit, buffer)) // it can change while the process runs
	usage, _ := parseBytes(read(s.usage, buffer))
	nearlyFull := limit / 8 * 7
	if !limited || usage <= nearlyFull {
		return false // memory.stat costs more to read
	}
	stat := read(s.stat, buffer)
	// The field "file" would include tmpfs and locked pages, which the kernel cannot drop.
	reclaimable := field(stat, "active_file") + field(stat, "inactive_file") + field(stat, "slab_reclaimable")
	used, sockets := usage-reclaimable, field(stat, "sock")
	socketsAreLarge := sockets > limit/8
	return used > nearlyFull && socketsAreLarge
}

// read returns a file's present content, or nil after an error. It overwrites the buffer.
func read(file *os.File, buffer *bytes.Buffer) []byte {
	buffer.Reset()
	if _, err := buffer.ReadFrom(io.NewSectionReader(file, 0, math.MaxInt64)); err != nil {
		return nil
	}
	return buffer.Bytes()
}

// field returns a value of memory.stat, or 0 if it is missing.
func field(stat []byte, name string) int64 {
	for line := range bytes.Lines(stat) {
		if key, value, _ := bytes.Cut(line, []byte(" ")); string(key) == name {
			n, _ := parseBytes(value)
			return n
		}
	}
	return 0
}

// parseBytes reports false for anything but a number, such as the limit "max". It ignores further lines:
// concurrent reads make the kernel format a file again, which can append the end of a longer number.
func parseBytes(text []byte) (n int64, ok bool) {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	n, err := strconv.ParseInt(string(bytes.TrimSpace(line)), 10, 64)
	return n, err == nil
}
