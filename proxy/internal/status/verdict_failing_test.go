package status

import (
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
)

func TestFailuresEndWithTheOutageThatCausedThem(t *testing.T) {
	noQuorum := health.Verdict{{Name: finding.Quorum, Severity: health.Outage}}
	noBackend := health.Verdict{{Name: finding.DataBackend, Severity: health.Warning}}
	for cause, outage := range map[fault.Cause]health.Verdict{fault.NoQuorum: noQuorum, fault.Migration: noQuorum, fault.Backend: noBackend, fault.Limit: noQuorum} {
		synctest.Test(t, func(t *testing.T) {
			j := Journal{metrics: &metrics{}}
			warnsAfter := func(others health.Verdict) bool {
				for range failingCount {
					time.Sleep(time.Second)
					j.failing.add(cause, time.Now(), 0)
					j.failingFinding(others)
				}
				return j.failingFinding(nil).Name != ""
			}
			if got, want := warnsAfter(outage), cause == fault.Limit; got != want {
				t.Errorf("%s: a warning after the outage: %v, want %v", causeTexts[cause].label, got, want)
			}
			if !warnsAfter(nil) {
				t.Errorf("%s: no warning although commands still fail", causeTexts[cause].label)
			}
		})
	}
}
