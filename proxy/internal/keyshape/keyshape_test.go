package keyshape

import (
	"math/rand/v2"
	"strings"
	"testing"

	"redlock-proxy/internal/glob"
)

func TestSoundsLikeLock(t *testing.T) {
	for want, keys := range map[bool]string{
		true:  "lock:a LOCKS:a a:mutex redlock:a redisson_lock__x {a}:rwlock topicLock joblock:1 dblock block:7:lock lock7",
		false: "blocklist:a clock:a ip:BLOCKED userBlock adblock timeclock blockchain lockout:7 unlocked:badge cache:1",
	} {
		for key := range strings.FieldsSeq(keys) {
			if got := SoundsLikeLock(key); got != want || want && !MaySoundLikeLock([]byte(key)) {
				t.Errorf("%s: got %v, want %v", key, got, want)
			}
		}
	}
}

func TestOf(t *testing.T) {
	for key, want := range map[string]string{
		"celery-beat-lock":             "celery-beat-lock",
		"report:7:mutex":               "report:*:mutex",
		":1:report":                    ":*:report",
		"LeadingServerUUID":            "LeadingServerUUID",
		"app:CurrentPrimaryInstanceID": "app:CurrentPrimaryInstanceID",
		"id:qWXRTZKPLM":                "id:*",
		"id:xKfTRqwBNZ":                "id:*",
		"lock42":                       "lock*",
		"lock_a7":                      "lock_*",
		"4f2c-lock":                    "*-lock",
		"user.7.lock":                  "user.*.lock",
		":1:a.sessions.b7x":            ":*:a.sessions.*",
		"laravel_database_mailer1":     "laravel_database_mailer*",
		"login:10.0.0.17":              "login:*",
		"a*b,c d'$(e)":                 "a?b?c?d???e?",
		"lock:\xff\x00\x81":            "lock:*",

		"mail:jo.doe@example.org:lock":                     "mail:*:lock",
		"@simple-redis-mutex:lock-a.b":                     "@simple-redis-mutex:lock-a.b",
		"lock:V1StGXR8_Z5jdHi6B-myT":                       "lock:*",
		"job:abcdefab-abcd-4bcd-abcd-abcdefabcdef:run":     "job:*:run",
		"_oauth2_proxy-0f3a9c1e5b7d2f4a6c8e0b1d3f5a.lock":  "_oauth2_proxy-*.lock",
		"PHPREDIS_SESSION:ghijklmnopqrstuvabcdefghij_LOCK": "PHPREDIS_SESSION:*_LOCK",
		`unique:App\Jobs\SendWelcomeEmailNotification17`:   "unique:App?Jobs?SendWelcomeEmailNotification*",

		"held:17@worker-a":                       "held:*",
		"held:17@worker-a.eu-west.internal:keys": "held:*:keys",
		"held:celery@alpha":                      "held:celery@*",
		"cron@alpha-lock":                        "cron@*-lock",
		"held:web-7d9f8b6c5-xkcdq":               "held:web-*",

		strings.Repeat("a:", maxKey): strings.Repeat("a:", maxKey/2) + "*",
	} {
		if got := Of(key); got != want || !glob.Match(got, key) {
			t.Errorf("%q: got %s, want %s", key, got, want)
		}
	}
}

func TestRandomIDsHaveOneShape(t *testing.T) {
	const digits, lower, upper = "0123456789", "abcdefghijklmnopqrstuvwxyz", "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	random := rand.New(rand.NewPCG(1, 2))
	for _, kind := range []struct {
		alphabet string
		length   int
	}{
		{digits, 6}, {digits + "abcdef", 8}, {digits + "abcdef", 32}, {digits + lower[:22], 26}, {digits + lower, 32},
		{digits + upper, 26}, {digits + lower + upper, 40},
	} {
		for range 2000 {
			id := make([]byte, kind.length)
			for i := range id {
				id[i] = kind.alphabet[random.IntN(len(kind.alphabet))]
			}
			if got := Of("session:" + string(id) + "_LOCK"); got != "session:*_LOCK" {
				t.Fatalf("%s: got %s", id, got)
			}
		}
	}
}

func TestEveryShapeMatchesItsKey(t *testing.T) {
	const alphabet = "aaabbZZ019@@..--_+:{}[]*?\\', \n\xff"
	random := rand.New(rand.NewPCG(3, 4))
	for range 20_000 {
		key := make([]byte, random.IntN(24))
		for i := range key {
			key[i] = alphabet[random.IntN(len(alphabet))]
		}
		if shape := Of(string(key)); !glob.Match(shape, key) || strings.ContainsAny(shape, "', \n") {
			t.Fatalf("%q has the shape %q", key, shape)
		}
	}
}
