//go:build !linux

package harness

import "time"

type alarm struct{}

func (*alarm) sleepUntil(due time.Time) { time.Sleep(time.Until(due)) }
func (*alarm) close()                   {}
