package harness

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

//go:embed shim/power.c
var powerShim []byte

// syncedAttribute is the extended attribute in which shim/power.c records a file's durable size.
const syncedAttribute = "user.synced"

// VolatileDisk is a [Disk] that records which bytes of a file an fsync has made durable, so that
// [LoseUnsynced] can emulate a power cut. It models only appends: creating, renaming, truncating
// and deleting a file are durable at once. The file system must support extended attributes.
type VolatileDisk struct {
	*Disk
	powerShim, ignoreFile string
}

// NewVolatileDisk returns a disk without latency, whose files are in dir.
func NewVolatileDisk(dir string) (*VolatileDisk, error) {
	disk, err := NewDisk(dir)
	if err != nil {
		return nil, err
	}
	if err := setSyncedSize(disk.file, 0); err != nil {
		return nil, fmt.Errorf("set TMPDIR to a file system with extended attributes: %w", err)
	}
	shim, err := buildShim(dir, "power", powerShim)
	if err != nil {
		return nil, err
	}
	return &VolatileDisk{Disk: disk, powerShim: shim, ignoreFile: filepath.Join(dir, "disk.ignore")}, nil
}

// Env is the environment that gives a server this disk. It cannot be combined with [Clock.Env].
func (d *VolatileDisk) Env() []string {
	return []string{
		"LD_PRELOAD=" + d.powerShim + ":" + d.shim,
		"DISK_SHIM_FILE=" + d.file,
		"POWER_SHIM_IGNORE=" + d.ignoreFile,
	}
}

// IgnoreFsync makes every later fsync succeed without making anything durable.
func (d *VolatileDisk) IgnoreFsync() error { return os.WriteFile(d.ignoreFile, nil, 0o600) }

// Unsynced returns the end of a file on a [VolatileDisk] that is not yet durable.
func Unsynced(path string) ([]byte, error) {
	_, unsynced, err := splitAtSync(path)
	return unsynced, err
}

// Synced returns the durable part of a file on a [VolatileDisk].
func Synced(path string) ([]byte, error) {
	synced, _, err := splitAtSync(path)
	return synced, err
}

// LoseUnsynced replaces the unsynced end of a file with the result of remains, and makes the whole
// file durable. The file's writer must have ended.
func LoseUnsynced(path string, remains func(unsynced []byte) []byte) error {
	synced, unsynced, err := splitAtSync(path)
	if err != nil || len(unsynced) == 0 {
		return err
	}
	content := append(synced, remains(unsynced)...)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	return setSyncedSize(path, len(content))
}

func splitAtSync(path string) (synced, unsynced []byte, err error) {
	size, err := syncedSize(path)
	if err != nil {
		return nil, nil, err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}
	size = min(size, len(content)) // the file may have been truncated since its last fsync
	return content[:size:size], content[size:], nil
}

func syncedSize(path string) (int, error) {
	text := make([]byte, 24)
	n, err := syscall.Getxattr(path, syncedAttribute, text)
	if errors.Is(err, syscall.ENODATA) {
		return 0, nil
	}
	if err != nil {
		return 0, &os.PathError{Op: "getxattr", Path: path, Err: err}
	}
	return strconv.Atoi(string(text[:n]))
}

func setSyncedSize(path string, size int) error {
	if err := syscall.Setxattr(path, syncedAttribute, []byte(strconv.Itoa(size)), 0); err != nil {
		return &os.PathError{Op: "setxattr", Path: path, Err: err}
	}
	return nil
}
