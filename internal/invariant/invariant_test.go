package invariant

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestViolationEndsTheProcessOnlyIfEnabled(t *testing.T) {
	asserts := map[string]func(bool, string){
		"Assert": Assert,
		"For": func(holds bool, rule string) {
			if c := For(struct{}{}); c != nil {
				c.Assert(holds, rule)
			}
		},
	}
	if assert := asserts[os.Getenv("TEST_VIOLATE")]; assert != nil {
		defer func() { _ = recover() }() // must not hide the violation
		assert(true, "first")
		assert(false, "second")
		return
	}
	for name := range asserts {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "TEST_VIOLATE="+name)
		output, err := child.CombinedOutput()
		reported := strings.HasPrefix(string(output), "fatal error: invariant violated: second\n")
		if failed := err != nil; failed != Enabled || reported != Enabled {
			t.Errorf("%s with Enabled = %v: got %v and %q", name, Enabled, err, output)
		}
	}
}
