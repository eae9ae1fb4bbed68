//go:build !linux

package delayline

import (
	"errors"
	"time"
)

// Line is available only on Linux.
type Line struct{}

// Start returns [errors.ErrUnsupported].
func Start(time.Duration) (*Line, error) { return nil, errors.ErrUnsupported }

// Add returns [errors.ErrUnsupported].
func (*Line) Add(string) (string, error) { return "", errors.ErrUnsupported }

// Close does nothing.
func (*Line) Close() {}
