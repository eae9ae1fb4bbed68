package wait

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutExpiresOnTimeUnlessItIsStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		expired, timeout := Expired(2 * time.Second)
		stopped := AfterTimeout(time.Second, func() { t.Error("a stopped timeout has expired") })
		time.Sleep(900 * time.Millisecond)
		if !stopped.Stop() {
			t.Error("Stop reports that the timeout had expired")
		}
		<-expired
		if took := time.Since(began); took != 2*time.Second || timeout.Stop() {
			t.Errorf("it expired after %v, want 2s and nothing left to stop", took)
		}
	})
}
