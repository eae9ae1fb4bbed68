package masters

import (
	"flag"
	"log"
	"testing"

	"go.uber.org/goleak"
)

// TestMain wants no goroutine to be left when all tests are done.
func TestMain(m *testing.M) {
	// Parallel tests mostly wait for their own servers, so the default of one per core
	// is too low. Tests that saturate a core stay serial. -parallel overrides this.
	if err := flag.Set("test.parallel", "6"); err != nil {
		log.Fatal(err)
	}
	goleak.VerifyTestMain(countedTests{m})
}
