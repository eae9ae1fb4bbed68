package testenv

import (
	"flag"
	"strings"
)

// OmitSlow leaves a package's slow tests out, unless -run selects the tests: "go test -run ." runs
// all of them. Each pattern is a regular expression for the whole name of a top-level test.
// It also defines the flag -slow.list, with which .ci/unit-tests finds those tests.
//
// Call it from TestMain, after changing the default of any flag: it parses the command line.
func OmitSlow(patterns ...string) {
	list := flag.Bool("slow.list", false, "list the tests that only run if -run selects them, and exit")
	flag.Parse()
	slow := "^(" + strings.Join(patterns, "|") + ")$"
	if *list {
		setFlag("test.list", slow)
	}
	run, skip := flag.Lookup("test.run").Value.String(), flag.Lookup("test.skip").Value.String()
	setFlag("test.skip", skipPattern(run, skip, slow))
}

// skipPattern returns the value for -skip, given the command line's -run and -skip.
func skipPattern(run, skip, slow string) string {
	switch {
	case run != "":
		return skip
	case skip == "":
		return slow
	}
	return skip + "|" + slow
}

// OverlapWaits raises the default of -parallel from one test per core to six, for a package whose
// parallel tests mostly wait for their own servers. Simulations and other tests that saturate a core
// must then stay serial: on one core they would delay the replies of those servers.
//
// Call it from TestMain, before [OmitSlow].
func OverlapWaits() { setFlag("test.parallel", "6") }

func setFlag(name, value string) {
	if err := flag.Set(name, value); err != nil {
		panic(err)
	}
}
