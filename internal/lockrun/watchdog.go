//go:build linux || darwin

package lockrun

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// order is a line from the runner to the watchdog. The zero value dismisses the watchdog.
type order struct {
	group      int
	term, kill time.Duration // see now
}

func (o order) write(w io.Writer) error {
	_, err := fmt.Fprintf(w, "%d %d %d\n", o.group, o.term, o.kill)
	return err
}

// readOrders closes its channel when the runner has ended.
func readOrders(r io.Reader, orders chan<- order) {
	defer close(orders)
	for {
		var o order
		if _, err := fmt.Fscanf(r, "%d %d %d\n", &o.group, &o.term, &o.kill); err != nil {
			return
		}
		orders <- o
	}
}

// watchPeriod bounds the reaction after a suspend, during which timers do not run.
const watchPeriod = 50 * time.Millisecond

// Watchdog is the main function of the watchdog process. It returns 0 if it was dismissed before
// it had to signal the command.
func Watchdog() (exitCode int) {
	signal.Ignore(forwarded...) // a service manager signals all processes of a unit
	orders := make(chan order)
	go readOrders(os.Stdin, orders)
	_ = os.Stdout.Close() // ready
	current, ok := <-orders
	for ok && current.group > 0 && now() < current.term {
		select {
		case next, open := <-orders:
			if ok = open; ok {
				current = next
			}
		case <-time.After(min(current.term-now(), watchPeriod)):
		}
	}
	if current.group <= 0 {
		return 0
	}
	if ok {
		current.terminate(orders)
	} else {
		_ = syscall.Kill(-current.group, syscall.SIGKILL)
	}
	return ExitLost
}

// terminate stops the group, whatever renewals follow.
func (o order) terminate(orders <-chan order) {
	signalGroup(o.group, syscall.SIGTERM)
	for open := true; open && now() < o.kill; {
		var next order
		select {
		case next, open = <-orders:
			if open && next.group == 0 {
				return
			}
		case <-time.After(min(o.kill-now(), watchPeriod)):
		}
	}
	_ = syscall.Kill(-o.group, syscall.SIGKILL)
}

// startWatchdog returns once the watchdog reads its orders.
func startWatchdog() (pid int, orders *os.File, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, nil, err
	}
	stdin, orders, err := os.Pipe()
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = stdin.Close() }()
	ready, stdout, err := os.Pipe()
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = ready.Close() }()
	pid, err = syscall.ForkExec(self, []string{WatchdogName}, &syscall.ProcAttr{
		Files: []uintptr{stdin.Fd(), stdout.Fd(), 2}, // Go would open /dev/null, which a chroot may lack
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	_ = stdout.Close()
	if err == nil {
		_, err = io.ReadAll(ready)
	}
	return pid, orders, err
}
