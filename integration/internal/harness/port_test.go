package harness

import (
	"net"
	"os/exec"
	"sync"
	"testing"
)

// A child process holds a copy of every socket until it has started its program.
func TestFreePortIsFreeWhileProcessesStart(t *testing.T) {
	var starters sync.WaitGroup
	defer starters.Wait()
	for range 4 {
		starters.Go(func() {
			for range 100 {
				if err := exec.Command("true").Run(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 500 {
		port, err := FreePort()
		if err != nil {
			t.Fatal(err)
		}
		listener, err := net.Listen("tcp", LocalAddr(port))
		if err != nil {
			t.Fatal(err)
		}
		if err := listener.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
