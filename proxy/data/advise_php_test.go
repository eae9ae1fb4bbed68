package data

import (
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/lockuse"
)

func TestAdviseSetsTheErrorCodeForPHP(t *testing.T) {
	commands := regexp.MustCompile(`(?m)^ +redlock-proxy .* --noquorum-code unavailable `)
	for key, want := range map[string]int{"PHPREDIS_SESSION:0a1b2c3d": 2, "laravel_database_page": 2, "shop_database_laravel_cache:page": 2, "session:7": 0} {
		seen := lockuse.NewRecognizer(KeysOf, Matcher)
		seen.Stored(key, false)
		seen.Stored("lock:7", false)
		advice := adviceText(seen.Advice())
		if got := len(commands.FindAllString(advice, -1)); got != want {
			t.Errorf("%s: %d commands have the flag, want %d:\n%s", key, got, want, advice)
		}
	}
}

func TestAdviseMentionsPHPAndTheLimitOfDataWaitWithEveryOffer(t *testing.T) {
	found := []lockuse.Finding{{Pattern: "lock:*"}}
	for _, advice := range []lockuse.Advice{{Locks: found}, {Unverified: found}, {Possible: []lockuse.Set{found}}, {Possible: []lockuse.Set{found}, PHP: true}} {
		for _, want := range []string{"--noquorum-code unavailable", "A lock command on the same connection ends the wait"} {
			if got := adviceText(advice); !strings.Contains(got, want) {
				t.Errorf("got %s, want %q", got, want)
			}
		}
	}
}
