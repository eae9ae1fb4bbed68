// Package reload reads files again while a proxy runs: when it is asked to, and when they have
// changed.
package reload

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"os"
	"time"
)

// Source is what can be read again. If reading it
// fails, it stays as it is.
type Source interface {
	String() string // what it is, for the log
	Reload() error
	// Changed reports whether it is not what was read last.
	Changed() bool
}

// PasswordSource is a password that can be reloaded.
type PasswordSource interface {
	Source
	// Password returns the password that was last loaded. It is never empty.
	Password() string
	// Warnings describes probable mistakes in it; they are logged after a reload.
	Warnings() []string
}

// ManualSource is reloaded only on request, so its Changed is always false.
type ManualSource interface {
	// Digest identifies the content that is in effect.
	Digest() [sha256.Size]byte
}

// lookPeriod is how often it is looked whether something has changed. It is read
// at the second look: a certificate and its key are two files.
const lookPeriod = 2 * time.Second

// Keep reads everything again when asked to, and what has changed by
// itself, until ctx ends.
func Keep(ctx context.Context, all []Source, asked <-chan os.Signal, log *slog.Logger) {
	tick := time.Tick(lookPeriod)
	list := make([]freshness, len(all))
	for {
		select {
		case <-ctx.Done():
			return
		case <-asked:
			for i := range all {
				list[i] = freshness{}
				list[i].read(all[i], log)
			}
		case <-tick:
			for i := range all {
				list[i].look(all[i], log)
			}
		}
	}
}

// freshness is what is known of one Source.
type freshness struct {
	changed bool   // when it was looked at last
	fault   string // of the last reading, which was logged
}

func (f *freshness) look(r Source, log *slog.Logger) {
	before := f.changed
	f.changed = r.Changed()
	if before && f.changed {
		f.read(r, log)
	}
}

func (f *freshness) read(r Source, log *slog.Logger) {
	changed, err := reloadAndCompare(r)
	switch {
	case err == nil:
		log.Info("reloaded", "what", r.String(), "changed", changed)
		if password, ok := r.(PasswordSource); ok {
			for _, warning := range password.Warnings() {
				log.Warn(warning)
			}
		}
		*f = freshness{}
	case err.Error() != f.fault:
		log.Error("reload failed; keeping previous configuration", "what", r.String(), "error", err)
		f.fault = err.Error()
	}
}

// reloadAndCompare reloads a source, and reports whether its content has changed.
func reloadAndCompare(r Source) (changed bool, err error) {
	manual, isManual := r.(ManualSource)
	if !isManual {
		changed = r.Changed()
		return changed, r.Reload()
	}
	before := manual.Digest()
	err = r.Reload()
	return manual.Digest() != before, err
}
