package property

import (
	"regexp"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

const proxyCount = 2

// session is one client, with a connection to its proxy and one to the reference.
type session struct {
	index        int // of the proxy
	proxy, redis *client
	watches      watches
}

// use makes the client of a proxy send the next commands.
func (r *run) use(proxy int) { r.session = r.sessions[proxy] }

// route names the proxy that gets a step, and the one that reads the written keys afterwards.
// Reading through both would refresh what each remembers, and so hide stale state.
type route struct{ sender, reader int }

// drawRoutes changes the proxy before a third of the steps, so that series on one proxy also occur.
func drawRoutes(t *rapid.T, steps int) []route {
	return rapid.Custom(func(t *rapid.T) (routes []route) {
		sometimesOther := func(proxy int) int {
			if rarely(t, 3) {
				return other(proxy)
			}
			return proxy
		}
		sender := uniform(t, proxyCount)
		for range steps {
			sender = sometimesOther(sender)
			routes = append(routes, route{sender, sometimesOther(sender)})
		}
		return routes
	}).Draw(t, "routes")
}

func other(proxy int) int { return (proxy + 1) % proxyCount }

// send passes generated commands to the current proxy.
func (r *run) send(commands [][]string) []reply {
	r.sent[r.index] += len(commands)
	return r.proxy.pipeline(commands)
}

// compareEverywhere compares all keys through each proxy.
func (r *run) compareEverywhere() {
	for i := range r.sessions {
		r.use(i)
		r.compareContents(r.keys)
	}
}

// minSpreadRuns is the default of -rapid.checks. A replay of fewer sequences can favor one proxy.
const minSpreadRuns = 10

// checkSpread fails unless each proxy got a tenth of the generated commands, and has counted them.
func (s *servers) checkSpread(t *testing.T) {
	if t.Failed() { // shrinking favors the first proxy
		return
	}
	for i, addr := range s.proxyAddrs {
		info := dial(t, addr).do("INFO", "stats").text
		processed, err := strconv.Atoi(regexp.MustCompile(`total_commands_processed:(\d+)`).FindStringSubmatch(info)[1])
		if err != nil {
			t.Fatal(err)
		}
		total := s.sent[i] + s.sent[other(i)]
		t.Logf("proxy %d got %d of %d generated commands, and processed %d in all", i, s.sent[i], total, processed)
		if s.runs >= minSpreadRuns && 10*s.sent[i] < total || processed < s.sent[i] {
			t.Errorf("proxy %d was used too little", i)
		}
	}
}
