package roster

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestCompare(t *testing.T) {
	first := []string{"0"}
	// A client is NAME/IDLE, and its address is its index.
	for _, tt := range []struct {
		name, application, clients string
		want                       Peers
		conflicts                  bool
	}{
		{"alone", "shop", "", Peers{}, false},
		{"other patterns", "shop", "q:shop:old/30", Peers{Differing: first}, true},
		{"a match serves", "shop", "q:shop:old/0 q:shop:new/0", Peers{Differing: first}, false},
		{"a dead host", "shop", "q:shop:old/31", Peers{Differing: first}, false},
		{"a dead match", "shop", "q:shop:old/0 q:shop:new/31", Peers{Differing: first}, true},
		{"unknown idle time", "shop", "q:shop:old/", Peers{Differing: first}, true},
		{"matches elsewhere", "shop", "q:shop:old/0 q:blog:new/0 q::new/0 r:shop:new/0", Peers{Differing: first}, true},
		{"others differ", "shop", "q:shop2:old/0 q2:shop:old/0 r::old/0", Peers{}, false},
		{"an escaped name", "a: b", "q:a%3A+b:old/0", Peers{Differing: first}, true},
		{"the same patterns are pending", "shop", "q:shop:new:adding/0", Peers{}, true},
		{"other patterns are pending", "shop", "q:shop:newer:adding/0", Peers{}, true},
		{"they are pending beside a match", "shop", "q:shop:newer:adding/0 q:shop:new/0", Peers{}, false},
		{"beside an unnamed proxy", "shop", "q::old/0 q::old/31", Peers{Ambiguous: "0"}, false},
		{"beside a named proxy", "", "q:shop:old/0", Peers{Ambiguous: "0"}, false},
	} {
		var list strings.Builder
		list.WriteString("id=1 addr=starting name=" + Plain + " idle=0\n")
		for i, client := range strings.Fields(tt.clients) {
			name, idle, _ := strings.Cut(client, "/")
			fmt.Fprintf(&list, "id=2 addr=%d laddr=x name=redlock-proxy:%s age=99 idle=%s lib-name=\n", i, name, idle)
		}
		self := Proxy{Quorum: "q", Application: tt.application, Digest: "new"}
		if got := self.Compare(list.String()); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
		if serving, _ := self.Siblings(list.String()); (len(serving) > 0 && !self.HasMatch(serving)) != tt.conflicts {
			t.Errorf("%s: serving %+v, want a conflict: %v", tt.name, serving, tt.conflicts)
		}
	}
}

func TestNameIsTheReleasedOne(t *testing.T) {
	if got, want := (Proxy{Quorum: "q", Application: "a: b", Digest: "0f"}).Name(), "redlock-proxy:q:a%3A+b:0f"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestProxyWithPendingPatternsComparesThoseInForce(t *testing.T) {
	const clients = "addr=a name=redlock-proxy:q::old\naddr=b name=redlock-proxy:q::new\naddr=c name=redlock-proxy:q::other\n"
	if got := (Proxy{Quorum: "q", Digest: "new", Previous: "old"}).Compare(clients).Differing; !reflect.DeepEqual(got, []string{"c"}) {
		t.Errorf("got %q, want only c to differ", got)
	}
}
