package proxy

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
)

func TestListenErrorsSayWhatToDo(t *testing.T) {
	for cause, want := range map[error]string{
		syscall.EADDRINUSE:    "stop the process that uses this port",
		syscall.EACCES:        "ports below 1024",
		syscall.EADDRNOTAVAIL: "use an address of this host",
		errors.New("else"):    "else",
	} {
		err := explainListen(fmt.Errorf("listen: %w", cause))
		if !strings.Contains(err.Error(), want) || !errors.Is(err, cause) {
			t.Errorf("got %q, want the cause and %q", err, want)
		}
	}
}
