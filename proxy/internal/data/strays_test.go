package data

import (
	"bytes"
	"log/slog"
	"testing"

	"redlock-proxy/proxy/internal/lockuse"
)

// BenchmarkNoteStray measures what the detection of unprotected locks adds to a forwarded command.
func BenchmarkNoteStray(b *testing.B) {
	for _, line := range []string{"GET cache:user:1234", "SET cache:user:1234 v EX 60", "DEL cache:user:1234", "EVALSHA sha 1 cache:user:1234", "SET cache:user:1234 v NX EX 60"} {
		b.Run(line, func(b *testing.B) {
			r, args := &Redis{cfg: Config{Logger: slog.New(slog.DiscardHandler)}}, bytes.Fields([]byte(line))
			b.ReportAllocs()
			for b.Loop() {
				r.NoteForwarded(args, nil, func() (lockuse.Step, bool) { return lockuse.NoStep, true })
			}
		})
	}
}
