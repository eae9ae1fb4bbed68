package conf

import (
	"strings"
	"testing"
	"time"
)

func TestSentinelDrainTime(t *testing.T) {
	for args, want := range map[string]time.Duration{
		"--sentinel-listen off":                   0,
		"--sentinel-listen 26379":                 sentinelDrainTime,
		"--sentinel-listen 26379 --drain-time 0s": 0,
	} {
		if got := parse(t, strings.Fields(args)).DrainTime; got != want {
			t.Errorf("%s: got %v, want %v", args, got, want)
		}
	}
}

func TestSentinelErrors(t *testing.T) {
	for arg, want := range map[string]string{
		"--announce=:6380":          "clients cannot connect",
		"--announce=0.0.0.0:6380":   "clients cannot connect",
		"--sentinel-announce=a:0":   "clients cannot connect",
		"--announce=proxy":          "is not host:port",
		"--sentinel-name=my master": "without spaces",
		"--sentinel-tls=true":       "needs --tls-port",
		"--sentinel-user=app":       "needs a password",
		"--listen=26379":            "already used",
	} {
		if got := faultsOf(t, []string{"--sentinel-listen=26379", arg}); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: got %q, want %q", arg, got, want)
		}
	}
}

func TestSentinelWarnings(t *testing.T) {
	for arg, want := range map[string]string{
		"--sentinel-listen=:26379": "other hosts cannot reach",
		"--announce=proxy:6380":    "no effect without --sentinel-listen",
	} {
		if got := parse(t, []string{arg}).Warnings; len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: got %q, want %q", arg, got, want)
		}
	}
}
