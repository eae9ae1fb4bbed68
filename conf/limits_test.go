package conf

import (
	"reflect"
	"strconv"
	"testing"
	"time"
)

func TestSizesAsInRedisConf(t *testing.T) {
	for s, want := range map[string]int{
		"2000000": 2000000, "2000000b": 2000000, "2m": 2000000, "2MB": 2 << 20, "3000k": 3000000, "3000kb": 3000 << 10, "1gb": 1 << 30, "1G": 1000000000,
	} {
		if got := parse(t, []string{"--maxmemory-clients", s}).MaxMemory; got != want {
			t.Errorf("%s: got %d, want %d", s, got, want)
		}
	}
}

func TestFaultySizes(t *testing.T) {
	const unreadable = " is not a size; write bytes, or a number with its unit, like 64kb, 16mb or 1gb"
	for s, want := range map[string]string{
		"mb": unreadable, "1bk": unreadable, "1,5mb": unreadable, "-1mb": unreadable, "1 6mb": unreadable, "2.000": unreadable,
		"1kb": " is out of range: 1mb to 512mb", "1gb": " is out of range: 1mb to 512mb",
		"9999999999999gb": " is out of range: 1mb to 512mb", "99999999999999999999": " is out of range: 1mb to 512mb",
	} {
		if want == unreadable {
			want = strconv.Quote(s) + want
		} else {
			want = s + want
		}
		if got := faultsOf(t, []string{"--proto-max-bulk-len", s}); !reflect.DeepEqual(got, []string{"--proto-max-bulk-len: " + want}) {
			t.Errorf("%s: got %q, want %q", s, got, want)
		}
	}
}

func TestSecondsWithoutUnit(t *testing.T) {
	for s, want := range map[string]time.Duration{"0": 0, "300": 300 * time.Second, "250ms": 250 * time.Millisecond, "2m": 2 * time.Minute} {
		if got := parse(t, []string{"--timeout", s}).IdleTimeout; got != want {
			t.Errorf("%s: got %v, want %v", s, got, want)
		}
	}
}
