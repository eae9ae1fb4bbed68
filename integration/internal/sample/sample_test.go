package sample

import (
	"regexp"
	"testing"
)

func TestMatches(t *testing.T) {
	sample := []string{"…", "refused: 0.", "a  28s  moved: 2  held  …", "…"}
	varying := regexp.MustCompile(`\d+s|(?P<keep>moved: )[1-9]\d*`)
	for output, want := range map[string]bool{
		"refused: 0.\na 62s moved: 1 held by me":                     true,
		"first\nrefused: 0.\na 3s moved: 10 held by me\nlast\n":      true,
		"refused: 1.\na 3s moved: 1 held by me":                      false,
		"refused: 0.\na 3s moved: 0 held by me":                      false,
		"refused: 0.\na 3s 1s held by me":                            false,
		"refused: 0.\na 3s moved: 1 stored by me":                    false,
		"refused: 0.\nan unexpected line\na 3s moved: 1 held by you": false,
		"": false,
	} {
		if got := Matches(output, sample, varying); got != want {
			t.Errorf("%q: got %t, want %t", output, got, want)
		}
	}
}
