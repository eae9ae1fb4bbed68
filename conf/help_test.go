package conf

import "testing"

func TestSubcommandsAcceptFlagsThatTheirHelpOmits(t *testing.T) {
	for args, want := range map[string]Command{"healthcheck": Healthcheck, "advise|d:1": Advise} {
		if got := parse(t, argv(args+"|--masters=a,b,c|--max-ttl=1h"), "REDLOCK_DRAIN_TIME=1s").Command; got != want {
			t.Errorf("%s: got command %d, want %d", args, got, want)
		}
	}
}
