package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

func TestRunStartsCommandsLikeFlock(t *testing.T) {
	t.Parallel()
	besideFlock(t, "execvp", startProxy(t, startMasters(t, 3)).Addr, func(s site) {
		awaitEnd(s.t, s.start(`mkdir bin denied broken
echo 'echo plain "$1"' >plain
printf '#!/bin/sh\necho tool\n' | tee denied/tool >bin/tool
echo '#!/none' >broken/tool
chmod +x plain bin/tool broken/tool
$LOCK ./plain "$(printf 'a b\377')"
PATH=denied:broken:./bin $LOCK tool
PATH=/none: $LOCK plain here
env -u PATH $LOCK echo no PATH
$LOCK $SH -c 'echo 3 >&3; echo 4 >&4; echo 9 >&9' 3>&1 4>&1 9>&1
nohup $LOCK $SH -c 'kill -HUP $$; echo nohup'
[ "$($LOCK grep '^Sig[BI]' /proc/self/status)" = "$(grep '^Sig[BI]' /proc/self/status)" ] || echo other signals
[ "$($LOCK ls -l /proc/self/fd | grep -c socket)" = "$(ls -l /proc/self/fd | grep -c socket)" ] || echo other sockets
ulimit -Sn 200; $LOCK $SH -c 'ulimit -n'`))
		s.expect("log", "plain a b\xff\ntool\nplain here\nno PATH\n3\n4\n9\nnohup\n200\n")
	})
}

// The Go runtime replaces the disposition of the other signals before a program can read it.
func TestRunKeepsIgnoredSignalsIgnored(t *testing.T) {
	t.Parallel()
	const script = `trap '' HUP INT CONT TSTP TTIN TTOU
sed -n '/^SigIgn/w want' /proc/self/status; $LOCK sed -n '/^SigIgn/w got' /proc/self/status
export CALLER=$$; exec $LOCK $SH -c 'for s in HUP INT TSTP; do kill -$s $CALLER $PPID $$; done; echo survived >result'`
	p := startProxy(t, startMasters(t, 3))
	for name, start := range map[string]func(site) int{
		"script":   func(s site) int { return s.start(script) },
		"terminal": func(s site) int { return s.console(script).leader },
	} {
		besideFlock(t, name, p.Addr, func(s site) {
			awaitEnd(s.t, start(s))
			s.expect("got", s.read("want"))
			s.expect("result", "survived\n")
			if s.held() {
				s.t.Error("the lock was not released")
			}
		})
	}
}

func TestCtrlCStopsTheCallingScript(t *testing.T) {
	t.Parallel()
	p := startProxy(t, startMasters(t, 3))
	const dies, handles = `echo $$ >pid; read a <never`, `trap 'exit 1' INT; ` + untilDone
	for name, c := range map[string]struct{ line, job string }{
		"killed job":         {`$LOCK $SH job`, dies},
		"trap":               {`$LOCK $SH job`, handles},
		"trap that succeeds": {`$LOCK $SH job`, `trap 'exit 0' INT; ` + untilDone},
		"redirected":         {`$LOCK $SH job >out`, dies},
		"trap in a pipeline": {`$LOCK $SH job | cat`, handles},
		"two locks":          {`$LOCK $RUN run "$SITE/inner" -- $SH job`, handles},
	} {
		besideFlock(t, name, p.Addr, func(s site) {
			s.write("job", c.job)
			terminal := s.console("mkfifo never; " + c.line + "; echo ran >next")
			s.number("pid")
			terminal.answer("", "\x03")
			awaitEnd(s.t, terminal.leader)
			s.expect("next", "")
			// Where the terminal signals sh itself, that does not wait for its child.
			if s.shell == "sh" && strings.ContainsAny(c.line, ">|") {
				for _, pid := range sessionOf(terminal.leader) {
					awaitEnd(s.t, pid)
				}
			}
			if !s.control && s.held() {
				s.t.Error("the script ended before the release")
			}
		})
	}
}

func TestCtrlCAtTheStartOfTheCommand(t *testing.T) {
	t.Parallel()
	inEachShell(t, startProxy(t, startMasters(t, 3)).Addr, func(s site) {
		for range 15 {
			terminal := s.console(`echo started >text; $LOCK cat text -; echo ran >next`)
			terminal.answer("started", "\x03")
			awaitEnd(s.t, terminal.leader)
		}
		s.expect("next", "")
	})
}

func TestRunReportsAFailedStartOnATerminal(t *testing.T) {
	t.Parallel()
	s := site{t: t, dir: t.TempDir(), shell: "sh", proxy: startProxy(t, startMasters(t, 3)).Addr}
	s.write("job", "#!/none")
	c := s.console(`chmod +x job; $LOCK ./job; echo code $?; read a; echo got $a; read a`)
	c.answer(`cannot execute "./job"`, "")
	c.answer("code 127", "input\n")
	c.answer("got input", "\n")
}

func TestRunStartsCommandsLikeFlockOnATerminal(t *testing.T) {
	t.Parallel()
	besideFlock(t, "execvp", startProxy(t, startMasters(t, 3)).Addr, func(s site) {
		s.write("job", `exec >"$1"; ulimit -n; ls /proc/self/fd/9; ls -l /proc/self/fd | grep -c socket
set -- $(cat /proc/$$/stat); echo foreground $(($5 == $8))`)
		awaitEnd(s.t, s.console(`chmod +x job; ulimit -Sn 200; trap '' HUP; exec 9<job; PATH=$PATH:.
job want; $LOCK job got
sed -n '/^Sig[BI]/w want-signals' /proc/self/status; $LOCK sed -n '/^Sig[BI]/w got-signals' /proc/self/status`).leader)
		s.await("got", "foreground 1")
		s.expect("got", s.read("want"))
		s.expect("got-signals", s.read("want-signals"))
	})
}

func TestOtherInterruptsSpareTheCallingScript(t *testing.T) {
	t.Parallel()
	besideFlock(t, "terminal", startProxy(t, startMasters(t, 3)).Addr, func(s site) {
		c := s.console(`$LOCK $SH -c 'kill -INT $$'; echo code $?
$LOCK timeout -s INT 0.05 sleep 600; echo code $?
$LOCK timeout -s KILL 0.05 sleep 600; echo code $?; read a; echo got $a; read a`)
		c.answer("code 130", "")
		c.answer("code 124", "")
		c.answer("code 137", "input\n")
		c.answer("got input", "\n")
	})
}

// worker notes each SIGTERM, and finishes its task when the file "done" exists.
const worker = `trap 'echo TERM >>signals' TERM; ` + untilDone + ` 2>/dev/null; echo finished >result`

func TestRunAllowsAGracefulStop(t *testing.T) {
	tier.Set(t, tier.Timing) // must signal every process within 250 ms
	t.Parallel()
	p := startProxy(t, startMasters(t, 3))
	for name, c := range map[string]struct {
		job, killAfter string
		most           int // SIGTERMs: the service manager's, and the forwarded one
	}{
		"command":     {`exec $SH worker`, "0s", 2},
		"child":       {`$SH worker; true`, "", 2},
		"other group": {`bash -c 'set -m; $SH worker & wait'; true`, "", 1},
	} {
		besideFlock(t, name, p.Addr, func(s site) {
			s.write("worker", worker)
			s.write("job", c.job)
			leader := s.start(`exec $LOCK $SH job`, "REDLOCK_KILL_AFTER="+c.killAfter)
			s.number("pid")
			signalEach(syscall.SIGTERM, sessionOf(leader)...)
			s.await("signals", "TERM")
			s.outlastLingering()
			if !s.held() {
				s.t.Error("the lock ended before the worker")
			}
			s.write("done", "")
			s.await("result", "finished")
			awaitEnd(s.t, leader)
			if got := strings.Count(s.read("signals"), "TERM"); got > c.most || strings.Contains(s.read("log"), "redlock-proxy:") {
				s.t.Errorf("got %d SIGTERMs and %q, want at most %d and no message", got, s.read("log"), c.most)
			}
		})
	}
}

// outlastLingering gives the runner time to clean up, which it begins 250 ms after the command.
func (s site) outlastLingering() {
	if !s.control {
		time.Sleep(400 * time.Millisecond)
	}
}

func TestRunSendsOneSIGTERMAndThenKills(t *testing.T) {
	t.Parallel()
	p := startProxy(t, startMasters(t, 3))
	for _, target := range []string{"group", "command"} {
		s := site{t: t, dir: t.TempDir(), shell: "sh", proxy: p.Addr}
		s.write("worker", worker)
		runner := s.start(`exec $LOCK $SH -c '$SH worker; true'`, "REDLOCK_SIGNAL="+target)
		s.number("pid")
		signalEach(syscall.SIGTERM, runner)
		s.await("signals", "TERM")
		s.outlastLingering()
		s.write("done", "")
		awaitEnd(t, runner)
		s.expect("signals", "TERM\n")
		s.expect("result", "finished\n")
	}
	startJob(t, t.TempDir(), stubborn+"exit 3", "--url", p.Addr, "--kill-after", "10ms").expect(t, 3, "killing what still runs 10ms after")
}

func TestRunLetsAnInterruptedWorkerFinish(t *testing.T) {
	t.Parallel()
	s := site{t: t, dir: t.TempDir(), shell: "sh", proxy: startProxy(t, startMasters(t, 3)).Addr}
	s.write("worker", "trap : INT; "+worker)
	s.write("job", `sh -c 'echo $$ >deaf; exec sleep 600' & env --default-signal sh worker & wait`)
	runner := s.start(`exec $LOCK sh job`)
	s.number("pid")
	deaf := s.number("deaf")
	signalEach(syscall.SIGINT, runner)
	awaitEnd(t, deaf)
	s.write("done", "")
	awaitEnd(t, runner)
	s.expect("signals", "")
	s.expect("result", "finished\n")
}

func TestRunSignalsTheCommandAlone(t *testing.T) {
	t.Parallel()
	besideFlock(t, "warm shutdown", startProxy(t, startMasters(t, 3)).Addr, func(s site) {
		s.write("worker", worker)
		s.write("job", `trap 'echo warm >shutdown' TERM; echo $$ >command; $SH worker & until [ -e result ]; do sleep 0.02; done; wait`)
		leader := s.start(`exec $LOCK $SH job`, "REDLOCK_SIGNAL=command")
		if s.number("pid"); s.control { // flock forwards nothing
			signalEach(syscall.SIGTERM, s.number("command"))
		} else {
			signalEach(syscall.SIGTERM, leader)
		}
		s.await("shutdown", "warm")
		s.write("done", "")
		awaitEnd(s.t, leader)
		s.expect("result", "finished\n")
		s.expect("signals", "")
	})
}

func TestBackgroundWorkIsLockedOrReported(t *testing.T) {
	t.Parallel()
	besideFlock(t, "sleep", startProxy(t, startMasters(t, 3)).Addr, func(s site) {
		awaitEnd(s.t, s.start(`$LOCK $SH -c 'sleep 600 & echo $! >pid; until grep -q sleep /proc/$!/comm; do :; done'; echo $? >code`))
		s.expect("code", "0\n")
		pid := s.number("pid")
		if running(pid) != s.control || s.held() != s.control {
			s.t.Errorf("the work runs: %v; the lock is held: %v", running(pid), s.held())
		}
		if !s.control {
			s.expect("log", fmt.Sprintf("redlock-proxy: the command has ended; stopping what it left running: \"sleep\" (%d)\n", pid))
		}
	})
}
