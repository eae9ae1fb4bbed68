package conf

import (
	"fmt"
	"strings"
	"testing"
)

func TestDataSentinelURL(t *testing.T) {
	for url, want := range map[string]string{
		"redis+sentinel://u:s3cret@a,[::1]:2/main/0?sentinel_password=s3cret2": "{main [a:26379 [::1]:2]  s3cret2} u s3cret",
		"redis-sentinel://a:1,b:2/0#main":                                      "{main [a:1 b:2]  }  ",
		"sentinel://a?sentinelMasterId=main&sentinel_username=s":               "{main [a:26379] s }  ",
		"redis://a:1?master_set=main&addr=b:2":                                 "{main [a:1 b:2]  }  ",
		"rediss+sentinel://a/main":                                             "{main [a:26379]  }  TLS for ",
		"rediss+sentinel://a/main?server-name=cache":                           "{main [a:26379]  }  TLS for cache",
	} {
		c := parse(t, []string{"--data", url, "--lock-keys", "lock:*"})
		got := fmt.Sprintf("%v %s %s", *c.DataSentinel, c.Data.Username, c.Data.Password)
		if c.Data.TLS != nil {
			got += "TLS for " + c.Data.TLS().ServerName
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
		if shown := fmt.Sprint(c.Settings, c.Warnings, c.Data.Address); strings.Contains(shown, "s3cret") {
			t.Errorf("%s: a password is shown: %s", url, shown)
		}
	}
}

func TestInvalidDataSentinelURL(t *testing.T) {
	for url, want := range map[string]string{
		"redis+sentinel://:s3cret@a":        "needs the primary's name",
		"redis+sentinel://a,,b/main":        "address 2",
		"redis+sentinel://a/main/x":         "must be a number",
		"redis+sentinel://:s3cret/x@a/main": "percent-encode",
	} {
		if _, err := Parse([]string{"--data", url}, nil, files(nil)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v, want %q", url, err, want)
		}
	}
}
