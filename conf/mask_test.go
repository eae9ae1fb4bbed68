package conf

import (
	"slices"
	"strings"
	"testing"
)

// The image's health check parses the masked arguments, and must not log in with asterisks.
func TestMaskedArgumentsHaveNoPasswordAndStayValid(t *testing.T) {
	for _, args := range [][]string{
		{"--requirepass", "hush"},
		{"--requirepass=hush", "--user=alice"},
		{"redis-server", "--requirepass hush", "--port", "7000"},
		{"redis-server", "--requirepass", "hush", "--save", "60 1", "--masters", "a,b,c"},
		{"--masters=a,b,c", "--masters-password", "hush", "--metrics-password=hush"},
		{"--sentinel-listen=26379", "--sentinel-password", "hush"},
		{"--masters", "redis://a:1,redis://:hush@b:1,rediss://u:hush;hush@c:1?server-name=c"},
		{"--masters", `["redis:\/\/:hush@a","b","c"]`},
		{"--data", "cache", "--data-password", "hush"},
		{"--data=redis://:hush,hush@hush@cache/2"},
		{"--data=redis://hush@cache"},
		{"--data=unix://:hush@/run/redis.sock"},
		{"--data", `"redis://cache?db=0&password=hush"`},
		{"--data=redis://cache?auth=hush&ssl_password=hush"},
		{"--data=redis-sentinel://:hush@a,b?sentinelPassword=hush#name"},
	} {
		masked := MaskPasswords(args)
		if strings.Contains(strings.Join(masked, " "), "hush") {
			t.Errorf("%q shows a password", masked)
		}
		if !slices.EqualFunc(args, masked, func(a, b string) bool { return len(a) == len(b) }) {
			t.Errorf("%q has other lengths than %q", masked, args)
		}
		original, check := parse(t, args), parse(t, append(masked, "healthcheck"))
		if check.Address() != original.Address() || check.RequirePass != "" {
			t.Errorf("%q: the health check uses %s with the password %q, want %s and none", masked, check.Address(), check.RequirePass, original.Address())
		}
	}
}

func TestMaskingKeepsOtherArguments(t *testing.T) {
	got := MaskPasswords(strings.Fields("run --url redis://a:1/2,redis://:hush@b --password hush --password-file /a@b lock:{a@b} -- job --password"))
	want := strings.Fields("run --url redis://a:1/2,redis://*****@b --password **** --password-file /a@b lock:{a@b} -- job --password")
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
