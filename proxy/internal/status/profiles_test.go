package status

import (
	"net/http"
	"testing"
	"testing/synctest"

	"redlock-proxy/proxy/internal/status/locktest"
)

func TestShutdownEndsARunningProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := false
		s := NewServer(statusServer(locktest.Three()).journal, Options{Profiles: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			ended = true
		})})
		go fetch(s, "/debug/pprof/profile", "")
		synctest.Wait()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); !ended {
			t.Error("the profile is still running")
		}
	})
}
