package conf

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

var addressesWithPasswords = []string{
	"redis://:hunter@host", "rediss://user:hunter@host:1/0", "redis://hunter@host", ":hunter@host:1", "user:hunter@host",
	"redis://:hunter", "redis://user:hunter", "redis://user:hunter%40host", "redis:/:hunter@host", "http://u:hunter@host",
	"redis://:hunter/hunter@host", "redis://:hunter,hunter@host", "redis://:hunter hunter@host", "redis://:hunter#hunter@host", "redis://:%hunter@host",
	"redis://host?password=hunter&hunter", "redis://host/0;password=hunter", "redis://host,password=hunter", "host:1,password=hunter", "host:1:hunter",
	"redis+sentinel://:hunter@a,b/name?sentinel_password=hunter", "redis+sentinel://a/name?sentinel_password=hunter",
}

func wantNoPassword(t *testing.T, args []string, environ ...string) {
	t.Helper()
	run, err := ParseRun(append(slices.Clip(args), "lock", "--", "true"), environ, files(nil))
	shown := fmt.Sprint(err, run.Warnings)
	for _, subcommand := range [][]string{{"healthcheck"}, {"advise"}, {"redis-server"}} {
		c, err := Parse(slices.Concat(subcommand, args), environ, files(nil))
		shown += fmt.Sprint(err, c.Warnings, c.Settings)
	}
	if i := strings.Index(shown, "hunter"); i >= 0 {
		t.Errorf("%q %q: %s", args, environ, shown[max(0, i-80):i+6])
	}
}

func TestNoMessageShowsThePasswordOfAnAddress(t *testing.T) {
	for i, address := range addressesWithPasswords {
		for _, o := range append(options(&parser{}), runOptions(&runParser{})...) {
			takesAddress := o.takesURL || strings.HasSuffix(o.arg, "port")
			if o.arg == "patterns" || o.name == "wait" || i > 0 && !takesAddress { // key patterns may be any text
				continue
			}
			wantNoPassword(t, []string{"--" + o.name, address})
			wantNoPassword(t, nil, variable(o.name)+"="+address)
		}
		for _, before := range []string{"", "-u", "--address:", "--adress=", "---address=", "--address ", "--port=", "--bind=", "--replicaof="} {
			wantNoPassword(t, []string{before + address})
		}
	}
	wantNoPassword(t, []string{"--requirepass", "hunter", "hunter"})
	wantNoPassword(t, []string{"-ahunter"})
}
