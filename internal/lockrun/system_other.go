//go:build !linux && !darwin

package lockrun

import "errors"

// Run is not available on this system.
func Run(_ *Config, report func(error)) (exitCode int) {
	report(errors.New("run requires Linux or macOS"))
	return ExitRefused
}

// Watchdog is not available on this system.
func Watchdog() (exitCode int) { return ExitRefused }
