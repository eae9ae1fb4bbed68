package status

import (
	"fmt"
	"net"
	"slices"
	"time"
)

// balancerDelay is how long a proxy must be ready before it counts as a successor. The shipped
// haproxy.cfg needs 3 s to rely on it, and Sentinel and Cluster ports need 2 s to find their peers.
const balancerDelay = 5 * time.Second

// mayStop says whether the other proxies can take over this one's clients, and gives a sentence
// for the operator. Only a proxy that has answered counts. No sentence contains "OK to stop",
// because scripts search REDLOCK STATUS for the masters' answer.
func (f *fleet) mayStop() (ok bool, sentence string) {
	var successors []string
	room, obstacle, scope := 0, "", ""
	for i := range f.others {
		p := &f.others[i]
		switch why := p.cannotReplace(&f.self); {
		case why == "":
			successors, room = append(successors, printable(p.Name)), room+max(0, p.MaxClients-p.Clients)
		case p.State != stateReady:
		case !p.sameApplication(&f.self):
			scope = " of its application"
		default:
			obstacle = printable(p.Name) + " cannot take over, because " + why
		}
	}
	switch {
	case len(successors) > 0 && room >= f.self.Clients:
		if len(successors) > 1 {
			successors[0] += fmt.Sprintf(" and %d more", len(successors)-1)
		}
		return true, "This proxy may be stopped: " + successors[0] + " can take over."
	case len(successors) > 0:
		obstacle = "the other proxies' --maxclients leaves no room for its clients"
	case obstacle != "":
	case !f.complete:
		obstacle = "no other proxy" + scope + " has answered that it is ready"
	case f.self.State == stateReady:
		return false, "This is the only ready proxy" + scope + ", so stopping it would interrupt its clients."
	default:
		obstacle = "no other proxy" + scope + " is ready"
	}
	return false, "Stopping this proxy could interrupt its clients: " + obstacle + "."
}

// cannotReplace returns why p cannot take over the clients of self, or "" if it can.
func (p *profile) cannotReplace(self *profile) string {
	switch {
	case p.State != stateReady:
		return "it is not ready"
	case !p.sameApplication(self):
		return "it has another --application or --quorum-name"
	case self.Backend.Address != "" && !p.Backend.SharesBackend(self.Backend):
		return "it does not use the same data backend"
	case p.Local && p.host() != self.host():
		return "it accepts only clients on its own host"
	}
	for _, service := range self.Serves {
		if !slices.Contains(p.Serves, service) {
			return "it does not serve " + service
		}
	}
	if p.ReadyFor < balancerDelay {
		return "it has only just become ready"
	}
	return ""
}

func (p *profile) sameApplication(other *profile) bool {
	return p.Quorum == other.Quorum && p.Backend.Application == other.Backend.Application
}

func (p *profile) host() string {
	host, _, _ := net.SplitHostPort(p.Name)
	return host
}

// Proxies returns the fields of INFO proxies. It waits for the other proxies.
func (j *Journal) Proxies() Fields {
	ok, sentence := false, "Stopping this proxy would lose its locks, because its masters are embedded."
	if f := j.askFleet(); f != nil {
		ok, sentence = f.mayStop()
	}
	return Fields{"proxy_name", printable(j.cfg.Name), "ok_to_stop_proxy", oneIf(ok), "ok_to_stop_proxy_reason", sentence}
}
