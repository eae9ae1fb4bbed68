package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/pprof/profile"

	"redlock-proxy/integration/internal/harness"
)

const profilePassword = "open-sesame"

// fetchProfile requests a path below /debug/pprof/, checks the status and returns the body.
func fetchProfile(t *testing.T, p *harness.Proxy, path, password string, want int) []byte {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.Metrics+"/debug/pprof/"+path, nil)
	noError(t, err)
	request.SetBasicAuth("operator", password)
	response, err := http.DefaultClient.Do(request)
	noError(t, err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	noError(t, err)
	if response.StatusCode != want || strings.Contains(string(body), profilePassword) {
		t.Fatalf("%q: got status %d and %.200q, want %d and no password", path, response.StatusCode, body, want)
	}
	return body
}

func TestProfilesNeedTheirFlagAndThePassword(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3).addrs()
	without := startProgram(t, binary, m, "--metrics-password", profilePassword)
	with := startProgram(t, binary, m, "--metrics-password", profilePassword, "--pprof")
	for _, path := range []string{"", "heap", "goroutine", "profile", "trace", "cmdline"} {
		fetchProfile(t, without, path, profilePassword, http.StatusNotFound)
		fetchProfile(t, with, path, "wrong", http.StatusUnauthorized)
	}
	fetchProfile(t, with, "cmdline", profilePassword, http.StatusNotFound)
	fetchProfile(t, with, "", profilePassword, http.StatusOK)
	fetchProfile(t, with, "trace?seconds=0.01", profilePassword, http.StatusOK)
	for _, path := range []string{"heap", "goroutine", "profile?seconds=1"} {
		parsed, err := profile.ParseData(fetchProfile(t, with, path, profilePassword, http.StatusOK))
		noError(t, err)
		if parsed.Period == 0 {
			t.Errorf("%s: sampling is off", path)
		}
	}
}
