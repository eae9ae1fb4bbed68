package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
)

// runOutage plays the scenario no-quorum of integration/clients/README.md.
func (lib *library) runOutage(proxy, plain server) {
	result, detail := "pass", ""
	if seen := lib.answers(proxy, proxy); len(seen) > 0 {
		control := lib.answers(plain, proxy)
		detail = fmt.Sprintf("proxy: %q; plain: %q", seen, control)
		if slices.ContainsFunc(seen, func(answer string) bool { return !slices.Contains(control, answer) }) {
			result = "differs"
		}
	}
	lib.print("no-quorum", result, detail)
}

// answers returns the calls that returned instead of failing.
func (lib *library) answers(at, runner server) (seen []string) {
	p := &play{lib: lib, server: at, name: fmt.Sprintf("lock:%x", rand.Uint64())}
	p.run(scenario{play: func(p *play) {
		held, free := p.lock(lockTTL), p.client().lock(p.name+":free", lockTTL)
		p.wants(held.try(), acquired)
		note := func(call, word string) {
			if word != "" && !strings.Contains(word, "error") {
				seen = append(seen, call+" "+p.clean(word))
			}
		}
		must(runner.fault("/begin-outage"))
		note("acquire", free.try())
		if lib.lacks["query-owned"] == "" {
			note("query", held.query())
		}
		if lib.lacks["extend-own"] == "" {
			note("extend", held.extend(lockTTL))
		}
		note("release", held.release())
		must(runner.fault("/end-outage"))
	}})
	if p.wrong != "" {
		log.Fatalf("%s: %s", lib.name, p.wrong)
	}
	return seen
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
