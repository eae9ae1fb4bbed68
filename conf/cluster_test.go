package conf

import (
	"strings"
	"testing"
	"time"
)

func TestClusterDrainTime(t *testing.T) {
	for args, want := range map[string]time.Duration{
		"--cluster-listen off":                          0,
		"--cluster-listen 7000":                         clusterDrainTime,
		"--cluster-listen 7000 --sentinel-listen 26379": clusterDrainTime,
		"--cluster-listen 7000 --drain-time 0s":         0,
	} {
		if got := parse(t, strings.Fields(args)).DrainTime; got != want {
			t.Errorf("%s: got %v, want %v", args, got, want)
		}
	}
}

func TestApplicationsFormSeparateClusters(t *testing.T) {
	if got := parse(t, strings.Fields("--cluster-listen 7000 --data d --lock-keys a* --application shop")).Cluster.Name; got != "shop" {
		t.Errorf("got the name %q, want that of the application", got)
	}
}

func TestClusterErrors(t *testing.T) {
	for arg, want := range map[string]string{
		"--cluster-announce=0.0.0.0:7000": "clients cannot connect",
		"--cluster-tls=true":              "needs --tls-port",
		"--listen=7000":                   "already used",
		"--sentinel-listen=7000":          "already used",
	} {
		if got := faultsOf(t, []string{"--cluster-listen=7000", arg}); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: got %q, want %q", arg, got, want)
		}
	}
}

func TestClusterWarnings(t *testing.T) {
	for args, want := range map[string]string{
		"--cluster-listen=:7000 --cluster-announce=127.0.0.1:7000": "other hosts cannot reach",
		"--cluster-listen=:7000 --protected-mode=no":               "anyone who can reach",
		"--cluster-announce=proxy:7000":                            "no effect without --cluster-listen",
	} {
		if got := parse(t, strings.Fields(args)).Warnings; len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}
