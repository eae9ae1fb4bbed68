package conf

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The setter of an option stores a good value in dst and leaves dst alone otherwise.

// parsed makes a setter of a function that parses a value.
func parsed[T any](dst *T, parse func(string) (T, error)) func(string) error {
	return func(s string) error {
		value, err := parse(s)
		if err == nil {
			*dst = value
		}
		return err
	}
}

func text(dst *string) func(string) error {
	return func(s string) error {
		*dst = s
		return nil
	}
}

func oneOf(dst *string, allowed ...string) func(string) error {
	return func(s string) error {
		if s = strings.ToLower(s); !slices.Contains(allowed, s) {
			return fmt.Errorf("%q is not one of %s", s, strings.Join(allowed, ", "))
		}
		*dst = s
		return nil
	}
}

// yesNo takes what Go and what redis.conf call a boolean.
func yesNo(s string) (bool, error) {
	switch strings.ToLower(s) {
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither true nor false", s)
}

func number(dst *int, low, high int) func(string) error {
	return func(s string) error {
		n, err := strconv.Atoi(s)
		if err != nil && !errors.Is(err, strconv.ErrRange) {
			return fmt.Errorf("%q is not a whole number", s)
		}
		if err != nil || n < low || n > high {
			return fmt.Errorf("%s is out of range: %d to %d", s, low, high)
		}
		*dst = n
		return nil
	}
}

// setClockDrift takes 500 and 500ppm.
func (p *parser) setClockDrift(s string) error {
	if err := number(&p.DriftPPM, 1, maxDriftPPM)(strings.TrimSpace(strings.TrimSuffix(s, "ppm"))); err != nil {
		return fmt.Errorf("%w; it is in parts per million, like 500 or 500ppm", err)
	}
	return nil
}

// duration takes whole milliseconds within [low, high]: Redis counts in them.
func duration(dst *time.Duration, low, high time.Duration) func(string) error {
	return func(s string) error {
		d, err := parseDuration(s)
		switch {
		case err != nil:
			return fmt.Errorf("%q is not a duration; write a number with its unit, like 50ms, 2s or 24h", s)
		case d < low || d > high:
			return outOfRange(s, low, high, high == forever)
		case d%time.Millisecond != 0:
			return fmt.Errorf("%s is not a whole number of milliseconds", s)
		}
		*dst = d
		return nil
	}
}

func outOfRange(s string, low, high any, unbounded bool) error {
	if unbounded {
		return fmt.Errorf("%s is out of range: at least %v", s, low)
	}
	return fmt.Errorf("%s is out of range: %v to %v", s, low, high)
}

// address takes host:port, where an empty host is every interface and the port
// is a number. Names are not looked up here.
func address(s string) (string, error) {
	host, port, err := net.SplitHostPort(s)
	if err != nil || host != "" && host != "0" && !validHost(host) {
		return "", fmt.Errorf("%q is not host:port, like 127.0.0.1:6380 or [::1]:6380", s)
	}
	return net.JoinHostPort(host, port), checkPort(port)
}

// addressOrOff takes host:port, or "off", which is empty.
func addressOrOff(s string) (string, error) {
	if strings.EqualFold(s, "off") {
		return "", nil
	}
	return address(s)
}

func checkPort(port string) error {
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || strconv.FormatUint(n, 10) != port {
		return fmt.Errorf("port %q is not a number from 0 to 65535", port)
	}
	return nil
}

// It becomes part of key names on the masters, which people type.
var goodName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

func quorumName(s string) (string, error) {
	if !goodName.MatchString(s) {
		return "", fmt.Errorf("%q is not a name of 1 to 64 letters, digits, dots, dashes or underscores", s)
	}
	return s, nil
}

// logLevel also accepts the names that Redis uses.
func logLevel(s string) (slog.Level, error) {
	switch strings.ToLower(s) {
	case "debug", "verbose":
		return slog.LevelDebug, nil
	case "info", "notice":
		return slog.LevelInfo, nil
	case "warn", "warning":
		return slog.LevelWarn, nil
	case "error":
		return slog.LevelError, nil
	}
	return 0, fmt.Errorf("%q is not one of debug, info, warn, error", s)
}

var (
	leadingDays = regexp.MustCompile(`^([\d.]+)d(\d.*)?$`)
	spacedUnit  = regexp.MustCompile(` *([a-z]+) *`)
)

// parseDuration extends time.ParseDuration with days and spaces around units.
func parseDuration(s string) (time.Duration, error) {
	s = spacedUnit.ReplaceAllString(strings.TrimSpace(s), "$1")
	if m := leadingDays.FindStringSubmatch(s); m != nil {
		s = strings.Repeat(m[1]+"h", 24) + m[2] // ParseDuration adds them up and detects overflow
	}
	return time.ParseDuration(s)
}

// userName keeps a name as it is, because Redis allows quotes in one.
func (p *parser) userName(name string, dst *string) func(string) error {
	return func(s string) error {
		if *dst = s; unquote(s) != s {
			p.warn("%s: the user name includes surrounding quotes or spaces; remove them unless they are intended", p.source(name))
		}
		return nil
	}
}
