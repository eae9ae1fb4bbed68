package redact

import "testing"

func TestPlainAddressesStayVisible(t *testing.T) {
	for _, address := range []string{"host", "10.0.0.1:6379", "[2001:0:1:ab::5]:6379", "[fe80::1:2%eth0]:1", "redis://host:6379/0", "rediss://[::1]:1", "redis+sentinel://a:1,b:2/name"} {
		if got := Address(address); got != address {
			t.Errorf("%s became %s", address, got)
		}
	}
}
