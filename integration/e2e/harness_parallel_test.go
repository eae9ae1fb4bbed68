package e2e

import "flag"

// overlapWaits lets a plain go test run eight parallel tests at a time. They mostly wait for their
// servers, and at one test per core the package would exceed Go's default timeout on two cores.
//
// It changes nothing if -parallel or -run is given. The steps select each test with -run, and
// decide themselves how many run at once.
func overlapWaits() error {
	flag.Parse()
	chosen := false
	flag.Visit(func(f *flag.Flag) {
		chosen = chosen || f.Name == "test.parallel" || f.Name == "test.run"
	})
	if chosen {
		return nil
	}
	return flag.Set("test.parallel", "8")
}
