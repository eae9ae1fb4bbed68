package scriptkeys_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/scriptkeys"
)

// allocated returns the bytes that f allocates. Each copy of a string shows in them.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func isInfo(name []byte, _ bool) bool { return string(name) == "info" }

func TestLongStringsCostACallNoWork(t *testing.T) {
	repeated := strings.Repeat("local n=n or n ", 20) + "if n then redis.call('info') end"
	var names strings.Builder
	for i := range 200 {
		fmt.Fprintf(&names, "if ARGV[2]~='%d' then redis.call(ARGV[1]) end ", i)
	}
	argv := [][]byte{bytes.Repeat([]byte("x"), 64<<10)}
	for name, text := range map[string]string{
		"compared argument": "local n=ARGV[1]==ARGV[1] " + repeated,
		"parsed argument":   "local n=tonumber(ARGV[1])==1 " + repeated,
		"parsed literal":    "local n=tonumber('" + strings.Repeat("x", 8<<10) + "')==1 " + repeated,
		"command name":      names.String(),
	} {
		script := scriptkeys.Analyze([]byte(text), data.KeysOf)
		if got := allocated(func() { script.FindCommand(nil, argv, isInfo) }); got > 2<<20 {
			t.Errorf("%s: the call allocated %d bytes", name, got)
		}
	}
}

func TestConditionsOnLongArguments(t *testing.T) {
	argv := [][]byte{bytes.Repeat([]byte("x"), 8<<20), bytes.Repeat([]byte("y"), 8<<20), bytes.Repeat([]byte("x"), 100)}
	for condition, mayHold := range map[string]bool{
		"not ARGV[1]": false, "not (ARGV[1]~='')": false, "ARGV[1]==ARGV[3]": false, "ARGV[1]==1": false, "ARGV[1] and ARGV[4]": false,
		"ARGV[1]": true, "ARGV[1]~=ARGV[2]": true, "ARGV[1]==ARGV[1]": true,
	} {
		script := scriptkeys.Analyze([]byte("if "+condition+" then redis.call('info') end"), data.KeysOf)
		if got := script.FindCommand(nil, argv, isInfo) != nil; got != mayHold {
			t.Errorf("%s: got %v, want %v", condition, got, mayHold)
		}
	}
}

func TestLongLiteralCostsTheAnalysisLittleWork(t *testing.T) {
	for _, use := range []string{"redis.call('get',k)", "local v=redis[k]"} {
		text := "local k='" + strings.Repeat("x", 60<<10) + "' local g=function() " + use + " end " +
			strings.Repeat("local f=function() g() g() end local g=f ", 20) + "g()"
		if got := allocated(func() { scriptkeys.AnalyzeRunnable([]byte(text), data.KeysOf) }); got > 16<<20 {
			t.Errorf("%s: the analysis allocated %d bytes", use, got)
		}
	}
}
