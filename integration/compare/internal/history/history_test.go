package history

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"redlock-proxy/integration/compare/internal/wire"
)

var failing = netip.MustParseAddrPort("10.0.0.2:6380")

func at(ms int64) time.Time { return time.UnixMilli(ms) }

func call(client string, op Op, began, ended int64, answer string) []Call {
	return []Call{{Client: client, Op: op, Began: at(began), Ended: at(ended), Answer: answer}}
}

// held returns a grant and its release, which take 5 ms each.
func held(client string, from, to int64) []Call {
	return slices.Concat(call(client, Acquire, from-5, from, Yes), call(client, Release, to, to+5, Yes))
}

// del returns a DEL that is answered after 1 ms, unless its reply is empty.
func del(sent int64, reply string) wire.Command {
	c := wire.Command{Connection: wire.Connection{Server: failing}, Args: []string{"DEL", "k"}, Sent: at(sent), Arrived: at(sent), Reply: reply}
	if reply != "" {
		c.Answered = at(sent + 1)
	}
	return c
}

func set(sent int64) wire.Command {
	c := del(sent, "+OK")
	c.Args[0] = "SET"
	return c
}

func TestHarmInAHistory(t *testing.T) {
	type harm struct {
		second, left, lost bool
		errors             int
	}
	grant, notHeld := call("a", Acquire, 0, 10, Yes), call("a", Release, 50, 90, No)
	answeredLate := del(51, ":1")
	answeredLate.Answered = at(200)
	for _, tt := range []struct {
		name     string
		calls    [][]Call
		commands []wire.Command
		want     harm
	}{
		{"holders in turn", [][]Call{held("a", 10, 50), call("b", Acquire, 20, 25, No), held("b", 60, 70), call("", Exists, 80, 85, No)}, nil, harm{}},
		{"a grant while a release is in flight", [][]Call{held("a", 10, 50), held("b", 51, 70)}, nil, harm{}},
		{"a grant before the release", [][]Call{held("b", 49, 70), held("a", 10, 50)}, nil, harm{second: true, lost: true}},
		{"a failed acquire is no hold", [][]Call{held("a", 10, 50), call("b", Acquire, 20, 25, "error")}, nil, harm{errors: 1}},
		{"the key outlives its release", [][]Call{held("a", 10, 50), call("", Exists, 80, 85, Yes)}, nil, harm{left: true}},
		{"the key cannot be read", [][]Call{call("", Exists, 80, 85, "error -NOQUORUM")}, nil, harm{left: true, errors: 1}},
		{"a holder has its key", [][]Call{grant, call("a", Exists, 20, 25, Yes), call("a", Release, 50, 55, Yes)}, nil, harm{}},
		{"a holder has no key", [][]Call{grant, call("a", Exists, 20, 25, No), call("a", Release, 50, 55, Yes)}, nil, harm{lost: true}},
		{"a release finds no lock", [][]Call{grant, notHeld}, []wire.Command{del(51, ":0")}, harm{lost: true, errors: 1}},
		{"a repeated release finds no lock", [][]Call{grant, notHeld}, []wire.Command{del(51, ""), del(80, ":0")}, harm{errors: 1}},
		{"its first attempt has no quorum", [][]Call{grant, notHeld}, []wire.Command{del(51, "-UNAVAILABLE NOQUORUM too slow"), del(80, ":0")}, harm{errors: 1}},
		{"its first attempt is refused", [][]Call{grant, notHeld}, []wire.Command{del(51, "-ERR refused"), del(80, ":0")}, harm{lost: true, errors: 1}},
		{"its first reply arrives after the call", [][]Call{grant, notHeld}, []wire.Command{answeredLate, del(80, ":0")}, harm{errors: 1}},
	} {
		k := &Key{Calls: slices.Concat(tt.calls...), Commands: tt.commands}
		if got := (harm{k.HadSecondHolder(), k.IsLeftHeld(), k.WasLost(), k.Errors()}); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

// In this history, a's DEL runs just before the fault, and its balancer closes the connection. The
// repeated DEL removes b's lock, and a acquires again.
func repeatedDelete() (*Key, Fault) {
	first := del(51, "")
	first.Closed = at(200)
	return &Key{
		Calls:    slices.Concat(call("a", Acquire, 0, 10, Yes), call("a", Release, 50, 305, Yes), held("b", 100, 500), held("a", 400, 600)),
		Commands: []wire.Command{first, del(300, ":1"), del(501, ":1"), del(601, ":0"), set(96), set(396)},
	}, Fault{Server: failing.Addr(), Began: at(52)}
}

func TestOnlyARepeatedDeleteExplainsASecondHolder(t *testing.T) {
	for _, tt := range []struct {
		name      string
		change    func(*Key, *Fault)
		explained bool
	}{
		{"the balancer has closed", func(*Key, *Fault) {}, true},
		{"the server was killed", func(k *Key, f *Fault) { k.Commands[0].ClosedByServer, f.Killed = true, true }, true},
		{"the victim's DEL removes the next lock", func(k *Key, _ *Fault) { k.Calls = append(k.Calls, held("b", 550, 560)...) }, true},
		{"a running server has closed", func(k *Key, _ *Fault) { k.Commands[0].ClosedByServer = true }, false},
		{"the connection is open", func(k *Key, _ *Fault) { k.Commands[0].Closed = time.Time{} }, false},
		{"the DEL arrived during the fault", func(_ *Key, f *Fault) { f.Began = at(40) }, false},
		{"the DEL never arrived", func(k *Key, _ *Fault) { k.Commands[0].Arrived = time.Time{} }, false},
		{"the DEL was answered", func(k *Key, _ *Fault) { k.Commands[0].Answered = at(53) }, false},
		{"another server has failed", func(_ *Key, f *Fault) { f.Server = f.Server.Next() }, false},
		{"the repetition has removed nothing", func(k *Key, _ *Fault) { k.Commands[1].Reply = ":0" }, false},
		{"the release compares its token", func(k *Key, _ *Fault) { k.Commands[0].Args[0], k.Commands[1].Args[0] = "DELEX", "DELEX" }, false},
		{"the victim's SET follows the repetition", func(k *Key, _ *Fault) { k.Calls[2].Ended, k.Commands[4] = at(350), set(345) }, false},
		{"a later second holder has no cause", func(k *Key, _ *Fault) { k.Calls = slices.Concat(k.Calls, held("a", 700, 800), held("b", 750, 850)) }, false},
	} {
		k, fault := repeatedDelete()
		tt.change(k, &fault)
		if got := !k.HasUnexplainedHolder(fault); got != tt.explained || !k.HadSecondHolder() {
			t.Errorf("%s: got explained %v, want %v\n%s", tt.name, got, tt.explained, k.Trace(fault.Began))
		}
	}
}
