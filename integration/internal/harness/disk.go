package harness

import (
	_ "embed"
	"os"
	"path/filepath"
	"time"
)

//go:embed shim/disk.c
var diskShim []byte

// Disk sets how long fsync takes for the servers that have its environment. Nothing is really
// synced, so the machine's own disk adds no latency. It needs Linux and gcc.
type Disk struct{ shim, file string }

// NewDisk returns a disk without latency, whose files are in dir.
func NewDisk(dir string) (*Disk, error) {
	shim, err := buildShim(dir, "disk", diskShim)
	if err != nil {
		return nil, err
	}
	d := &Disk{shim: shim, file: filepath.Join(dir, "disk.latency")}
	return d, os.WriteFile(d.file, nil, 0o600)
}

// Env is the environment that gives a server this disk. It cannot be combined with [Clock.Env].
func (d *Disk) Env() []string { return []string{"LD_PRELOAD=" + d.shim, "DISK_SHIM_FILE=" + d.file} }

// SetLatency applies from the next fsync on, in whole milliseconds.
func (d *Disk) SetLatency(latency time.Duration) error {
	return os.Truncate(d.file, latency.Milliseconds())
}
