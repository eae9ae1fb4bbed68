package status

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"redlock-proxy/internal/fault"
)

// Commands keep failing if, within failingWindow, at least failingCount have failed in at least
// failingSeconds different seconds. That ends after failingGaps times the usual gap without one.
const (
	failingWindow  = time.Minute
	failingCount   = 10
	failingSeconds = 3
	failingGaps    = 3
)

// failing counts the recent failures that are not the clients' own mistakes.
type failing struct {
	mu      sync.Mutex
	seconds []failingSecond     // those with a failure, oldest first
	outages [fault.Counted]bool // see noteOutages
}

type failingSecond struct {
	begun    time.Time
	received uint64 // commands of all clients until then
	byCause  [fault.Counted]uint64
}

// add notes a failure, given the number of commands so far.
func (f *failing) add(why fault.Cause, now time.Time, received uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := len(f.seconds); n == 0 || now.Sub(f.seconds[n-1].begun) >= time.Second {
		f.forget(now)
		f.seconds = append(f.seconds, failingSecond{begun: now, received: received})
	}
	f.seconds[len(f.seconds)-1].byCause[why]++
}

// noteOutages takes the causes that another finding explains now. When such a finding ends, its
// failures are dropped: they would ask for a repair that is already done.
func (f *failing) noteOutages(outages [fault.Counted]bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for why := range outages {
		if f.outages[why] && !outages[why] {
			for i := range f.seconds {
				f.seconds[i].byCause[why] = 0
			}
		}
	}
	f.outages = outages
	f.seconds = slices.DeleteFunc(f.seconds, func(s failingSecond) bool { return slices.Max(s.byCause[:]) == 0 })
}

// forget drops the seconds before the window, or all if the failures have ended.
func (f *failing) forget(now time.Time) {
	if n := len(f.seconds); n >= failingSeconds {
		last := f.seconds[n-1].begun
		if gap := last.Sub(f.seconds[0].begun) / time.Duration(n-1); now.Sub(last) > time.Second+failingGaps*gap {
			f.seconds = nil
		}
	}
	f.seconds = slices.DeleteFunc(f.seconds, func(s failingSecond) bool { return now.Sub(s.begun) > failingWindow })
}

func (f *failing) sum() (byCause [fault.Counted]uint64, total uint64) {
	for i := range f.seconds {
		for why, n := range f.seconds[i].byCause {
			byCause[why], total = byCause[why]+n, total+n
		}
	}
	return byCause, total
}

// notice describes the failures and returns their main cause, which is fault.Client unless commands
// keep failing.
func (f *failing) notice(now time.Time, received uint64) (Notice, fault.Cause) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forget(now)
	byCause, total := f.sum()
	if len(f.seconds) < failingSeconds || total < failingCount {
		return Notice{}, fault.Client
	}
	main, first := fault.Cause(slices.Index(byCause[:], slices.Max(byCause[:]))), &f.seconds[0]
	share := 100 * float64(total) / float64(max(received-first.received, total))
	return Notice{
		Problem: fmt.Sprintf("%s of commands (%d) have failed in the last %v, mostly because %s.",
			shareText(share), total, now.Sub(first.begun).Round(time.Second), causeTexts[main].problem),
		Action: causeTexts[main].action,
	}, main
}

func shareText(share float64) string {
	if share < 1 {
		return "Under 1%"
	}
	return fmt.Sprintf("%.0f%%", share)
}
