package conf

import (
	"strings"
	"testing"

	"redlock-proxy/internal/lockrun"
)

func TestRunVariablesDoNotBreakOtherSubcommands(t *testing.T) {
	environ := []string{lockrun.FenceVariable + "=1", lockrun.SlotVariable + "=1"}
	for _, o := range runOptions(&runParser{}) {
		environ = append(environ, variable(o.name)+"=5m")
	}
	for _, line := range []string{"healthcheck", "advise redis:6379", "--requirepass x", "--requirepass x --print-config"} {
		for _, entry := range environ {
			parse(t, strings.Fields(line), entry)
		}
	}
	parse(t, nil, environ[1:]...)
}

func TestProxyReportsRunVariablesThatLookLikeItsOwn(t *testing.T) {
	for _, entry := range []string{"REDLOCK_PASSWORD=x", "REDLOCK_PASSWORD_FILE=x"} {
		if _, err := Parse(nil, []string{entry}, files(nil)); err == nil || !strings.Contains(err.Error(), "REDLOCK_REQUIREPASS") {
			t.Errorf("%s: got %v, want an error that names the proxy's variable", entry, err)
		}
	}
	for entry, want := range map[string]string{"REDLOCK_PASSWORD=x": "REDLOCK_REQUIREPASS", "REDLOCK_WAIT=5m": "pattern"} {
		if got := parse(t, nil, "REDLOCK_URL=p", entry).Warnings; !strings.Contains(strings.Join(got, "\n"), want) {
			t.Errorf("%s: got the warnings %q, want %q", entry, got, want)
		}
	}
}

func TestWaitRulesAreForTheProxy(t *testing.T) {
	const rule = "REDLOCK_WAIT=queue:*=1s"
	if c, err := parseRun("--url p job -- ls", rule); err != nil || c.Wait != 0 {
		t.Errorf("the runner waits for %v, %v", c.Wait, err)
	}
	if got := parse(t, nil, rule).Waits; len(got) != 1 {
		t.Errorf("the proxy has the rules %v", got)
	}
}
