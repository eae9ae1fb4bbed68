//go:build linux

package stage

import "testing"

func TestDeleterIsTheClientOfTheDeletingScript(t *testing.T) {
	m := new(monitor)
	for _, line := range []string{
		`[0 127.0.0.1:1] "EVALSHA" "a083" "1" "k"`, `[0 lua] "DEL" "k" "companion"`,
		`[0 127.0.0.1:2] "EVALSHA" "1db4" "1" "k"`, `[0 lua] "SET" "k" "200" "NX"`,
		`[0 127.0.0.1:2] "EVALSHA" "1db4" "1" "k"`, `[0 lua] "SET" "k" "300" "NX"`,
		`[0 127.0.0.1:3] "EVALSHA" "a083" "1" "k2"`, `[0 lua] "DEL" "k2"`,
		`[0 127.0.0.1:4] "EVALSHA" "a083" "1" "k"`, `[0 lua] "DEL" "k" "companion"`,
	} {
		m.note("+1.0 " + line)
	}
	for token, want := range map[string]string{"200": "127.0.0.1:4", "20": "", "300": ""} {
		if got := m.deleter("k", token); got != want {
			t.Errorf("token %s: got %q, want %q", token, got, want)
		}
	}
}

func TestSplitNeedsAMajorityThatNoProxyDeletedAlone(t *testing.T) {
	for name, tt := range map[string]struct {
		proxies []int
		want    bool
	}{
		"three proxies":    {[]int{0, 1, 2}, true},
		"a bare majority":  {[]int{0, 1}, true},
		"a winner":         {[]int{0, 1, 1}, false},
		"one copy":         {[]int{0}, false},
		"an unknown proxy": {[]int{0, 1, -1}, false},
	} {
		if got := isSplit(tt.proxies, 3); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
