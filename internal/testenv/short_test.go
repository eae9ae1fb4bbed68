package testenv

import "testing"

func TestOnlyShortRunsOmitSlowTests(t *testing.T) {
	for _, tt := range []struct {
		name       string
		short      bool
		skip, want string
	}{
		{name: "full run"},
		{name: "full run with -skip", skip: "TestC", want: "TestC"},
		{name: "short run", short: true, want: "^(TestA|TestB.*)$"},
		{name: "short run with -skip", short: true, skip: "TestC/x", want: "TestC/x|^(TestA|TestB.*)$"},
	} {
		if got := skipPattern(tt.short, tt.skip, []string{"TestA", "TestB.*"}); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
