package sentinel

import (
	"encoding/json"
	"net"
	"regexp"
)

// Service is the set of things that a proxy can serve. A larger value is preferred.
type Service uint8

const (
	Data  Service = 1 << iota // the data backend is up
	Locks                     // a quorum of masters votes
)

// heartbeat is what a proxy tells its peers. Different versions exchange it, so fields
// may only be added.
type heartbeat struct {
	ID          string `json:"id"`                    // of the process
	Addr        string `json:"addr"`                  // client port
	Sentinel    string `json:"sentinel"`              // Sentinel port
	Token       string `json:"token"`                 // authorizes probes
	Certificate string `json:"certificate,omitempty"` // fingerprint, if the Sentinel port uses TLS
	state
}

// state is the part of a heartbeat that a probe returns.
type state struct {
	Seq      uint64  `json:"seq"`
	Epoch    uint64  `json:"epoch"` // 0 unless the proxy claims to lead
	Serves   Service `json:"serves"`
	Draining bool    `json:"draining"`
}

const maxHeartbeat = 4 << 10

// plainWord is text that cannot break up an event or an INFO line.
var plainWord = regexp.MustCompile(`^[\w.:%-]+$`)

func parseHeartbeat(payload string) (h heartbeat, ok bool) {
	if len(payload) > maxHeartbeat || json.Unmarshal([]byte(payload), &h) != nil {
		return h, false
	}
	return h, plainWord.MatchString(h.ID) && validAddr(h.Addr) && validAddr(h.Sentinel)
}

func validAddr(addr string) bool {
	host, port := split(addr)
	return plainWord.MatchString(host) && plainWord.MatchString(port)
}

// split returns empty strings for an invalid address.
func split(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr)
	return host, port
}

func encode[T heartbeat | state](v T) string {
	text, _ := json.Marshal(v) // these types always encode
	return string(text)
}
