package e2e

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

func expectPart(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %s, want %q in it", got, want)
	}
}

// awaitReplyWith repeats a command until its reply contains want.
func awaitReplyWith(t *testing.T, c *harness.Conn, want string, args ...string) {
	t.Helper()
	eventually(t, soon, func() error {
		if got := on(t, c, args...); !strings.Contains(got, want) {
			return fmt.Errorf("%q: got %s, want %s", args, got, want)
		}
		return nil
	})
}

func awaitReplyAt(t *testing.T, want, addr string, args ...string) {
	t.Helper()
	eventually(t, time.Minute, func() error {
		if got, err := harness.Do(addr, args...); err != nil || !strings.Contains(fmt.Sprint(got), want) {
			return fmt.Errorf("%s: got %v, %v; want %s", args, got, err, want)
		}
		return nil
	})
}

func awaitTextInReply(t *testing.T, addr, want string, args ...string) {
	t.Helper()
	eventually(t, 3*soon, func() error {
		if got := do(t, addr, args...); !strings.Contains(got, want) {
			return fmt.Errorf("%q: got %s, want %q in it", args, got, want)
		}
		return nil
	})
}

// awaitReplyParts repeats a command until its reply contains all the parts.
func awaitReplyParts(t *testing.T, p *harness.Proxy, command string, parts ...string) {
	t.Helper()
	awaitParts(t, func() string { return do(t, p.Addr, strings.Fields(command)...) }, parts...)
}

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }

// submatch returns the first group of a pattern's first match, or "".
func submatch(pattern, text string) string {
	if groups := regexp.MustCompile(pattern).FindStringSubmatch(text); groups != nil {
		return groups[1]
	}
	return ""
}

func errorUnless(ok bool, text string) error {
	if ok {
		return nil
	}
	return errors.New(text)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
