package register

import (
	"sync"
	"testing"
	"testing/synctest"

	"redlock-proxy/redlock"
)

func TestSlowTasksDelayNoOther(t *testing.T) {
	synctest.Test(t, func(*testing.T) { // it fails on a deadlock
		const n = 100
		var r runners
		var started sync.WaitGroup
		started.Add(n)
		for range n {
			r.start(redlock.SystemClock(), func() {
				started.Done()
				started.Wait()
			})
		}
		started.Wait()
	})
}
