package testenv

import "testing"

func TestSlowTestsRunOnlyIfSelected(t *testing.T) {
	for _, tt := range []struct{ name, run, skip, want string }{
		{name: "no flag", want: "^(TestA|TestB.*)$"},
		{name: "-skip", skip: "TestC/x", want: "TestC/x|^(TestA|TestB.*)$"},
		{name: "-run", run: "."},
		{name: "-run and -skip", run: "TestB", skip: "TestC", want: "TestC"},
	} {
		if got := skipPattern(tt.run, tt.skip, "^(TestA|TestB.*)$"); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
