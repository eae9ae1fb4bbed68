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
	}{
		{"alone", "shop", "", Peers{}},
		{"other patterns", "shop", "q:shop:old/30", Peers{Differing: first, Conflict: "0"}},
		{"a match serves", "shop", "q:shop:old/0 q:shop:new/0", Peers{Differing: first}},
		{"a dead host", "shop", "q:shop:old/31", Peers{Differing: first}},
		{"a dead match", "shop", "q:shop:old/0 q:shop:new/31", Peers{Differing: first, Conflict: "0"}},
		{"unknown idle time", "shop", "q:shop:old/", Peers{Differing: first, Conflict: "0"}},
		{"matches elsewhere", "shop", "q:shop:old/0 q:blog:new/0 q::new/0 r:shop:new/0", Peers{Differing: first, Conflict: "0"}},
		{"others differ", "shop", "q:shop2:old/0 q2:shop:old/0 r::old/0", Peers{}},
		{"an escaped name", "a: b", "q:a%3A+b:old/0", Peers{Differing: first, Conflict: "0"}},
		{"beside an unnamed proxy", "shop", "q::old/0 q::old/31", Peers{Ambiguous: "0"}},
		{"beside a named proxy", "", "q:shop:old/0", Peers{Ambiguous: "0"}},
	} {
		var list strings.Builder
		list.WriteString("id=1 addr=starting name=" + Plain + " idle=0\n")
		for i, client := range strings.Fields(tt.clients) {
			name, idle, _ := strings.Cut(client, "/")
			fmt.Fprintf(&list, "id=2 addr=%d laddr=x name=redlock-proxy:%s age=99 idle=%s lib-name=\n", i, name, idle)
		}
		if got := (Proxy{"q", tt.application, "new"}).Compare(list.String()); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestNameIsTheReleasedOne(t *testing.T) {
	if got, want := (Proxy{"q", "a: b", "0f"}).Name(), "redlock-proxy:q:a%3A+b:0f"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
