package discovery

import (
	"cmp"
	"encoding/json"
	"net"
	"regexp"
	"strconv"
)

// Service is the set of things that a proxy can serve. A larger value is preferred.
type Service uint8

const (
	Data  Service = 1 << iota // the data backend is up
	Locks                     // a quorum of masters votes
)

// Heartbeat is what a proxy tells its peers. Different versions exchange it, so fields
// may only be added. Versions without a Cluster port ignore a proxy without a Sentinel port.
type Heartbeat struct {
	ID          string `json:"id"`                    // of the process
	Addr        string `json:"addr"`                  // client port; set with Sentinel
	Sentinel    string `json:"sentinel"`              // Sentinel port, or empty
	Cluster     string `json:"cluster,omitempty"`     // Cluster port, or empty
	ClusterName string `json:"clusterName,omitempty"` // proxies with the same one share a slot map
	Token       string `json:"token"`                 // authorizes probes
	Certificate string `json:"certificate,omitempty"` // fingerprint, if the probed port uses TLS
	state
}

// state is the part of a heartbeat that a probe returns.
type state struct {
	Seq      uint64  `json:"seq"`
	Epoch    uint64  `json:"epoch"` // 0 unless the proxy claims to lead
	Serves   Service `json:"serves"`
	Draining bool    `json:"draining"`
	Starting bool    `json:"starting,omitempty"` // it may not know its peers yet
}

func (h Heartbeat) probeAddr() string { return cmp.Or(h.Sentinel, h.Cluster) }

const maxHeartbeat = 4 << 10

// plainWord is text that cannot break up an event or an INFO line.
var plainWord = regexp.MustCompile(`^[\w.:%-]+$`)

func parseHeartbeat(payload string) (h Heartbeat, ok bool) {
	if len(payload) > maxHeartbeat || json.Unmarshal([]byte(payload), &h) != nil {
		return h, false
	}
	sentinel := h.Sentinel == "" || validAddr(h.Addr) && validAddr(h.Sentinel)
	cluster := h.Cluster == "" || validAddr(h.Cluster)
	return h, plainWord.MatchString(h.ID) && sentinel && cluster && h.probeAddr() != ""
}

func validAddr(addr string) bool {
	host, port := Split(addr)
	_, err := strconv.ParseUint(port, 10, 16)
	return plainWord.MatchString(host) && err == nil
}

// Split returns the host and port, or empty strings for an invalid address.
func Split(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr)
	return host, port
}

func encode[T Heartbeat | state](v T) string {
	text, _ := json.Marshal(v) // these types always encode
	return string(text)
}
