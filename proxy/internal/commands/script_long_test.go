package commands

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/lua"
)

// filled repeats a piece between two ends, up to the longest text that is parsed.
func filled(start, piece, end string) []byte {
	return []byte(start + strings.Repeat(piece, (lua.MaxScript-len(start)-len(end))/len(piece)) + end)
}

func memoryStats() (stats runtime.MemStats) {
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return stats
}

func TestLongestScriptsTakeBoundedMemory(t *testing.T) {
	const parsing = 128 << 20 // bytes that the parser may allocate, and free again
	for name, text := range map[string][]byte{
		"open brackets": filled("return ", "(", ""),
		"open tables":   filled("return ", "{", ""),
		"negations":     filled("return ", "- ", "1"),
		"concatenation": filled("local a return a", "..a", ""),
		"sum":           filled("local a return a", "+a", ""),
		"table":         filled("local a return {", "a,", "}"),
		"empty tables":  filled("return {", "{},", "}"),
		"calls":         filled("local f ", "f{}f''", ""),
		"assignments":   filled("local a ", "a=a;", ""),
		"branches":      filled("local a if a then ", "elseif a then ", "end"),
		"conditions":    filled("local r=redis.call ", "if ARGV[1] then r('get','k') end ", ""),
		"unknown names": filled("return {", "x,", "}"),
		"constants":     filled("return {", "1,", "}"),
	} {
		scripts := NewScripts()
		before := memoryStats()
		_, _ = scripts.Load(text) // some are not Lua
		after := memoryStats()
		if used := after.TotalAlloc - before.TotalAlloc; used > parsing {
			t.Errorf("%s: parsing allocated %d bytes", name, used)
		}
		const noise = 64 << 10
		if kept := int(after.HeapAlloc) - int(before.HeapAlloc); kept > scripts.bytes+noise {
			t.Errorf("%s: the cache keeps %d bytes, and counts %d", name, kept, scripts.bytes)
		}
		runtime.KeepAlive(scripts)
	}
}

func TestLongestScriptsStayWithinTheCache(t *testing.T) {
	scripts := NewScripts()
	for i := range 100 {
		sha, err := scripts.Load(filled(fmt.Sprintf("return %d --", i), "x", ""))
		if err != nil || scripts.Text([]byte(sha)) == "" || scripts.bytes > maxScriptBytes {
			t.Fatalf("script %d: got %v and a cache of %d bytes", i, err, scripts.bytes)
		}
	}
}

func TestLongScriptKeepsItsPlaceOnDerivedKeys(t *testing.T) {
	s, err := NewScripts().compile(filled("return redis.call('hget', KEYS[1] .. ':readers', 'f') --", "x", ""))
	if err != nil {
		t.Fatal(err)
	}
	var derived []string
	s.reach([][]byte{[]byte("lock")}, nil, func([]byte) {}, func(key []byte) { derived = append(derived, string(key)) })
	if fmt.Sprint(derived) != "[lock:readers]" {
		t.Errorf("got the derived keys %q", derived)
	}
}
