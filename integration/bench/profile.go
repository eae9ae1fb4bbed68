package main

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/pprof/profile"

	"redlock-proxy/integration/internal/harness"
)

// profiledLoads are what the proxy is compiled for: few and many callers, over one
// connection and over many, and the register.
var profiledLoads = []struct {
	contestant
	callers int
}{{viaProxy[0], 64}, {viaProxy[0], 512}, {viaProxy[1], 1}, {viaProxy[1], 64}, {contestant{name: "Redisson's lock", open: openPooledHash}, 64}}

// profileSeconds is how long each of them is watched; smokeProfile, to prove that it
// works.
const profileSeconds, smokeProfile = 8, 1

// runProfile writes a CPU profile of all profiled loads together, of locks and of what is
// none. With -only it writes one of the matching lock loads, for reading with pprof.
func (b *bench) runProfile() error {
	addrs, err := freeAddrs(1)
	if err != nil {
		return err
	}
	profiled := *b
	if profiled.binary, err = harness.BuildWith("..", b.dir, map[string]string{"profiled.go": fmt.Sprintf(profiledSource, addrs[0])}); err != nil {
		return err
	}
	data, err := b.startRedis(nil)
	if err != nil {
		return err
	}
	defer data.Kill()
	profiles, err := profiled.profileLoads("locks", addrs[0])
	if err != nil {
		return err
	}
	if b.only != "" {
		return writeWholeProfile(b.profile, profiles)
	}
	profiled.flags = append(slices.Clone(b.flags), "--data", data.Addr(), "--lock-keys", "none")
	more, err := profiled.profileLoads("no locks", addrs[0])
	if err != nil {
		return err
	}
	say("")
	return writeProfile(b.profile, append(profiles, more...))
}

func (b *bench) profileLoads(what, addr string) (profiles []*profile.Profile, err error) {
	f, err := b.startField(b.masters[0])
	if err != nil {
		return nil, err
	}
	defer f.close()
	seconds := profileSeconds
	if b.smoke {
		seconds = smokeProfile
	}
	for _, load := range profiledLoads {
		if !strings.Contains(load.name, b.only) {
			continue
		}
		say("profile: %s, %s, %d callers", what, load.name, load.callers)
		p, err := f.profile(load.contestant, load.callers, addr, seconds)
		if err != nil {
			return nil, fmt.Errorf("%s, %s, %d callers: %w", what, load.name, load.callers, err)
		}
		profiles = append(profiles, p)
	}
	return profiles, nil
}

// profiledSource is added to the proxy's package main, which then serves its profiles
// at an address.
const profiledSource = `package main

import (
	"net/http"
	_ "net/http/pprof"
	"runtime"
)

func init() {
	runtime.MemProfileRate = 0
	go http.ListenAndServe(%q, nil)
}
`

// writeProfile merges profiles, leaves out what the compiler has no use for and
// says where they were made, and writes the rest to a file.
func writeProfile(file string, profiles []*profile.Profile) error {
	p, err := profile.Merge(profiles)
	if err != nil {
		return err
	}
	if err := p.Aggregate(true, true, false, true, false, false); err != nil {
		return err
	}
	for _, m := range p.Mapping {
		m.File, m.BuildID = "", ""
	}
	p.Comments = nil
	return writeWholeProfile(file, []*profile.Profile{p})
}

// writeWholeProfile merges profiles into a file.
func writeWholeProfile(file string, profiles []*profile.Profile) error {
	p, err := profile.Merge(profiles)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	if err := p.Write(&out); err != nil {
		return err
	}
	return os.WriteFile(file, out.Bytes(), 0o644)
}

// profile runs a contestant and returns what the proxy says of its CPU time
// meanwhile.
func (f *field) profile(c contestant, callers int, addr string, seconds int) (*profile.Profile, error) {
	type page struct {
		profile *profile.Profile
		err     error
	}
	got := make(chan page, 1)
	fetch := func() {
		resp, err := http.Get("http://" + addr + "/debug/pprof/profile?seconds=" + strconv.Itoa(seconds))
		if err != nil {
			got <- page{nil, err}
			return
		}
		defer resp.Body.Close()
		p, err := profile.Parse(resp.Body)
		got <- page{p, err}
	}
	if _, err := f.sample(c, distinctKeys, callers, time.Duration(seconds+1)*time.Second, func() { go fetch() }); err != nil {
		return nil, err
	}
	p := <-got
	return p.profile, p.err
}
