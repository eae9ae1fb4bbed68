package conf

import (
	"slices"
	"strings"
	"testing"
)

func TestArgumentAndCommandLimitsFollowEachOther(t *testing.T) {
	for args, want := range map[string][2]int{
		"--proto-max-bulk-len=64mb":                                {64 * mb, 128 * mb},
		"--proto-max-bulk-len=1mb":                                 {mb, 2 * mb},
		"--client-query-buffer-limit=4mb":                          {2 * mb, 4 * mb},
		"--proto-max-bulk-len=4mb --client-query-buffer-limit=5mb": {4 * mb, 5 * mb},
	} {
		c := parse(t, strings.Fields(args))
		if got := [2]int{c.MaxBulk, c.QueryBuffer}; got != want {
			t.Errorf("%s: got %d, want %d", args, got, want)
		}
	}
	got := faultsOf(t, []string{"--proto-max-bulk-len=4mb"}, "REDLOCK_CLIENT_QUERY_BUFFER_LIMIT=2mb")
	if want := []string{"REDLOCK_CLIENT_QUERY_BUFFER_LIMIT: 2mb must be larger than --proto-max-bulk-len (4mb)"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAddressAppliesToHealthcheckOnly(t *testing.T) {
	if c := parse(t, []string{"healthcheck", "--address=proxy:1"}); c.Address() != "proxy:1" {
		t.Errorf("got %s, want proxy:1", c.Address())
	}
	faultsOf(t, []string{"--address=proxy:1"})
	parse(t, nil, "REDLOCK_ADDRESS=proxy:1") // a container and its health check share the environment
}
