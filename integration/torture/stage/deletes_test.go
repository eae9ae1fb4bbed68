//go:build linux

package stage

import (
	"strings"
	"testing"
)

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

func TestDeleterFollowsBatchesAndFreezes(t *testing.T) {
	for name, tt := range map[string]struct {
		commands string
		deleted  bool // k, while it held 200
	}{
		"last in a DEL":            {"SET k 200 NX; DEL other g:other k g:k", true},
		"only its companion":       {"SET k 200 NX; DEL other g:k", false},
		"another value in a batch": {"SET k 100 NX; SET k 200 NX; DEL other k", false},
		"after a batched DEL":      {"SET k 100 NX; DEL other k; SET k 200 NX; DEL k", true},
		"created by MSETNX":        {"MSETNX other 1 k 200; PEXPIREAT k 9; DEL k", true},
		"created by MSETEX":        {"MSETEX 2 other 1 k 200 NX PXAT 9; DEL k", true},
		"refused after MSETNX":     {"MSETNX k 100; PEXPIREAT k 9; SET k 200 NX; DEL k", false},
		"a refused MSETNX":         {"MSETNX other 1 k 200; SET k 300 NX; DEL k", false},
		"its name as a value":      {"MSETEX 2 other k 200 1 NX PXAT 9; DEL k", false},
		"frozen":                   {"SET k 200 NX; DEL k g:k; HSET k copy 200", false},
		"refused by a record":      {"HSET k promised 1; SET k 200 NX; DEL k", false},
	} {
		m := new(monitor)
		m.note(`+1.0 [0 127.0.0.1:1] "EVALSHA" "a083" "0"`)
		for command := range strings.SplitSeq(tt.commands, "; ") {
			m.note(`+1.0 [0 lua] "` + strings.ReplaceAll(command, " ", `" "`) + `"`)
		}
		if got := m.deleter("k", "200") != ""; got != tt.deleted {
			t.Errorf("%s: got %v, want %v", name, got, tt.deleted)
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
