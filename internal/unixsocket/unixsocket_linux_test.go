package unixsocket

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestListenSparesOtherFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, errors.Join(os.WriteFile("file", nil, 0o600), os.Mkdir("directory", 0o700), os.Symlink("none", "link")))
	for _, path := range []string{"file", "directory", "link"} {
		if _, err := Listen(t.Context(), path, 0); err == nil {
			t.Errorf("the %s was replaced", path)
		}
	}
}

func TestPermissions(t *testing.T) {
	t.Chdir(t.TempDir())
	defer umask(umask(0o027))
	for _, test := range []struct{ given, want os.FileMode }{{0o666, 0o666}, {0o600, 0o600}, {0, 0o750}} {
		ln, err := Listen(t.Context(), "socket", test.given)
		must(t, err)
		info, err := os.Stat("socket")
		must(t, errors.Join(err, ln.Close()))
		if got := info.Mode().Perm(); got != test.want {
			t.Errorf("%o: got %o, want %o", test.given, got, test.want)
		}
	}
}

func TestDialWaitsForAFullListenQueue(t *testing.T) {
	t.Chdir(t.TempDir())
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	must(t, err)
	defer func() { _ = syscall.Close(fd) }()
	must(t, errors.Join(syscall.Bind(fd, &syscall.SockaddrUnix{Name: "socket"}), syscall.Listen(fd, 0)))
	first, err := net.Dial("unix", "socket")
	must(t, err)
	defer func() { _ = first.Close() }()
	if _, err := Dial(t.Context(), "socket", 50*time.Millisecond); !os.IsTimeout(err) || errors.Is(err, syscall.EAGAIN) {
		t.Fatalf("got %v, want a timeout", err)
	}
	go func() {
		if accepted, _, err := syscall.Accept(fd); err == nil {
			_ = syscall.Close(accepted)
		}
	}()
	second, err := Dial(t.Context(), "socket", testenv.HangTimeout)
	must(t, err)
	must(t, second.Close())
}
