package sentinel

import (
	"fmt"
	"strconv"
	"strings"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/proxy/internal/discovery"
	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/resp"
)

// query answers one command from one view.
type query struct {
	*discovery.View
	others []discovery.Heartbeat // see [discovery.View.Sentinels]
	known  int
	flags  string // of the master
	name   string
	proto  int
}

func (s *Sentinel) query(proto int) query {
	q := query{View: s.monitor.View(), flags: "master", name: s.name, proto: proto}
	if s.monitor.Disconnected(q.View) {
		q.flags = "master,disconnected"
	}
	q.others, q.known = q.Sentinels()
	return q
}

// subcommands are those of SENTINEL.
var subcommands = map[string]struct {
	arity int // 3: the argument is the master name
	reply func(q query, dst []byte) []byte
}{
	"get-master-addr-by-name":  {3, query.address},
	"get-primary-addr-by-name": {3, query.address},
	"master":                   {3, query.master},
	"primary":                  {3, query.master},
	"masters":                  {2, query.masters},
	"primaries":                {2, query.masters},
	"sentinels":                {3, query.sentinels},
	"replicas":                 {3, query.replicas},
	"slaves":                   {3, query.replicas},
	"ckquorum":                 {3, query.checkQuorum},
	"myid":                     {2, query.myID},
	"help":                     {2, query.help},
}

// AppendSentinel appends the reply to a SENTINEL command.
func (s *Sentinel) AppendSentinel(dst []byte, proto int, args [][]byte) []byte {
	if len(args) < 2 {
		return resp.AppendError(dst, catalog.WrongArity("sentinel"))
	}
	q := s.query(proto)
	name := strings.ToLower(string(args[1]))
	switch sub, known := subcommands[name]; {
	case !known:
		return resp.AppendError(dst, fmt.Sprintf("ERR unknown subcommand '%.128s'. Try SENTINEL HELP.", args[1]))
	case len(args) != sub.arity:
		return resp.AppendError(dst, catalog.WrongArity("sentinel|"+name))
	case len(args) == 2 || string(args[2]) == q.name:
		return sub.reply(q, dst)
	case strings.HasSuffix(name, "-addr-by-name"):
		return resp.AppendNullArray(dst, proto)
	}
	return resp.AppendError(dst, "ERR No such master with that name")
}

// AppendRole appends the reply to ROLE.
func (s *Sentinel) AppendRole(dst []byte) []byte {
	return wire.AppendList(resp.AppendBulkString(resp.AppendArray(dst, 2), "sentinel"), s.name)
}

// Info returns the lines of INFO's Sentinel section.
func (s *Sentinel) Info() string {
	q := s.query(2)
	return fmt.Sprintf("sentinel_masters:1\r\nsentinel_tilt:0\r\nmaster0:name=%s,status=ok,address=%s,slaves=0,sentinels=%d\r\n",
		s.name, q.Leader.Addr, len(q.others)+1)
}

func (q query) address(dst []byte) []byte {
	host, port := discovery.Split(q.Leader.Addr)
	return wire.AppendList(dst, host, port)
}

// master counts down peers too, as Sentinel does: redis-py ignores a Sentinel that
// reports fewer than min_other_sentinels.
func (q query) master(dst []byte) []byte {
	return q.instance(dst, q.name, q.Leader.Addr, "runid", q.Leader.ID, "flags", q.flags, "role-reported", "master",
		"config-epoch", strconv.FormatUint(q.Leader.Epoch, 10), "num-slaves", "0", "num-other-sentinels", strconv.Itoa(q.known), "quorum", "1")
}

func (q query) masters(dst []byte) []byte { return q.master(resp.AppendArray(dst, 1)) }

// sentinels omits down peers, because clients dial every entry whatever its flags.
func (q query) sentinels(dst []byte) []byte {
	dst = resp.AppendArray(dst, len(q.others))
	for _, p := range q.others {
		dst = q.instance(dst, p.ID, p.Sentinel, "runid", p.ID, "flags", "sentinel")
	}
	return dst
}

// replicas is empty: standbys report the role "master", which clients reject in a replica.
func (query) replicas(dst []byte) []byte { return resp.AppendArray(dst, 0) }

func (q query) checkQuorum(dst []byte) []byte {
	if len(q.others) == 0 {
		return resp.AppendError(dst, "NOQUORUM 1 usable Sentinels. No other proxy can take over")
	}
	return resp.AppendStatus(dst, fmt.Sprintf("OK %d usable Sentinels. Another proxy can take over", len(q.others)+1))
}

func (q query) myID(dst []byte) []byte { return resp.AppendBulkString(dst, q.Self.ID) }

func (query) help(dst []byte) []byte {
	return wire.AppendList(dst,
		"SENTINEL GET-MASTER-ADDR-BY-NAME name | MASTER name | MASTERS",
		"SENTINEL SENTINELS name | REPLICAS name | CKQUORUM name | MYID",
		"This port is read-only. To force a failover, restart the named proxy.")
}

// instance appends the fields of a master or Sentinel.
func (q query) instance(dst []byte, name, addr string, more ...string) []byte {
	host, port := discovery.Split(addr)
	timeout := strconv.FormatInt(discovery.DownAfter.Milliseconds(), 10)
	fields := append([]string{"name", name, "ip", host, "port", port}, more...)
	fields = append(fields, "down-after-milliseconds", timeout)
	return wire.AppendStrings(resp.AppendMap(dst, q.proto, len(fields)/2), fields...)
}
