package proxy

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/metrics"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/resp"
)

var extremeRounds = flag.Int("extreme.rounds", 0, "how often TestExtremeArguments calls each command and function in each engine")

// maxAllocation bounds what one command may allocate, including garbage and the embedded masters' copies.
const maxAllocation = 128 << 20

// TestExtremeArguments calls every command and Lua function with extreme arguments. None may panic,
// even if the proxy recovers, and none may hang or allocate without bound.
func TestExtremeArguments(t *testing.T) {
	for engine, consensusKeys := range testenv.Sorted(map[string][]string{"redlock": nil, "register": {"*"}}) {
		t.Run(engine, func(t *testing.T) {
			inputs, running := extremeInputs{testenv.Rand(t)}, watchForHang(t)
			synctest.Test(t, func(t *testing.T) {
				p := newExtremeProxy(t, consensusKeys, running)
				functions := append(p.luaFunctions(), luaOperations...)
				for range roundsOfExtremes() {
					p.callEach(inputs, functions)
				}
				if p.served < p.sent/4 {
					t.Errorf("only %d of %d commands were served, so the inputs reach too little", p.served, p.sent)
				}
				t.Logf("%d commands, %d served; %d Lua functions", p.sent, p.served, len(functions))
			})
		})
	}
}

func TestManyRandomMembersAllocateOnlyTheirReply(t *testing.T) {
	running := watchForHang(t)
	synctest.Test(t, func(t *testing.T) {
		p := newExtremeProxy(t, nil, running)
		p.resetKeys()
		if p.try(false, []string{"SRANDMEMBER", "{g}set", "-100000"}); p.served != 1 {
			t.Error("the command was refused")
		}
	})
}

// roundsOfExtremes is larger for a fresh seed, which the long tier sets.
func roundsOfExtremes() int {
	switch {
	case *extremeRounds > 0:
		return *extremeRounds
	case raceDetector:
		return 1
	case os.Getenv("TEST_SEED") != "":
		return 150
	}
	return 8
}

// watchForHang ends the process if the commands in the result stay the same for too long. A test cannot
// stop a busy goroutine, and virtual time stands still while there is one.
func watchForHang(t *testing.T) *atomic.Pointer[[][]string] {
	running, ticker := new(atomic.Pointer[[][]string]), time.NewTicker(time.Second)
	go func() {
		defer ticker.Stop()
		for before, since := running.Load(), time.Now(); ; {
			select {
			case <-t.Context().Done():
				return
			case <-ticker.C:
			}
			if now := running.Load(); now == nil || now != before {
				before, since = now, time.Now()
			} else if time.Since(since) > testenv.HangTimeout {
				panic(fmt.Sprintf("%s with TEST_SEED=%s hangs in %.600q", t.Name(), os.Getenv("TEST_SEED"), *before))
			}
		}
	}()
	return running
}

// extremeProxy is a server in virtual time.
type extremeProxy struct {
	t            *testing.T
	s            *Server
	log          *logText
	running      *atomic.Pointer[[][]string]
	sent, served int
}

func newExtremeProxy(t *testing.T, consensusKeys []string, running *atomic.Pointer[[][]string]) *extremeProxy {
	locks, err := masters.Open(masters.Config{Embedded: 3, ConsensusKeys: consensusKeys, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locks.Close)
	log := new(logText)
	s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks, cfg.Logger = locks, slog.New(slog.NewTextHandler(log, nil)) })
	return &extremeProxy{t: t, s: s, log: log, running: running}
}

// luaFunctions asks the interpreter for the functions in its globals and libraries.
func (p *extremeProxy) luaFunctions() []string {
	const script = `local found = {}
		for name, global in next, _G do
			if type(global) == 'function' then table.insert(found, name) end
			if type(global) == 'table' and name ~= '_G' then
				for field, v in next, global do
					if type(v) == 'function' then table.insert(found, name .. '.' .. field) end
				end
			end
		end
		return {ok = table.concat(found, ' ')}`
	reply := p.exchange(false, []string{"EVAL", script, "0"})[0]
	functions := slices.Sorted(strings.FieldsSeq(reply[1:]))
	for _, known := range []string{"unpack", "string.rep", "redis.call", "struct.pack"} {
		if !slices.Contains(functions, known) {
			p.t.Fatalf("%s is not among the functions: %s", known, reply)
		}
	}
	return functions
}

// callEach calls each command and function once.
func (p *extremeProxy) callEach(inputs extremeInputs, functions []string) {
	for i, d := range descriptor.All() {
		if i%32 == 0 {
			p.resetKeys()
		}
		mayWait := d.In("blocking") || slices.Contains([]string{"redlock|lock", "wait"}, d.Name)
		p.try(mayWait, inputs.commands(&d)...)
	}
	p.resetKeys()
	for _, function := range functions {
		p.try(false, inputs.script(function))
	}
}

func (p *extremeProxy) resetKeys() {
	for i, reply := range p.exchange(false, extremeSetup...) {
		if reply[0] == '-' {
			p.t.Fatalf("%.40q: %s", extremeSetup[i], reply)
		}
	}
}

func (p *extremeProxy) try(mayWait bool, commands ...[]string) {
	before := allocatedBytes()
	replies := p.exchange(mayWait, commands...)
	if size := allocatedBytes() - before; size > maxAllocation {
		p.t.Errorf("%.600q has allocated %d MiB", commands, size>>20)
	}
	if p.sent++; len(replies) == len(commands) && replies[len(replies)-1][0] != '-' {
		p.served++
	}
}

func allocatedBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// exchange sends commands on a new connection, and returns their replies. A command that may wait
// need not have one.
func (p *extremeProxy) exchange(mayWait bool, commands ...[]string) (replies []string) {
	p.running.Store(&commands)
	conn := openSession(p.s)
	replies, err := pipelineOn(conn, commands)
	_ = conn.Close()
	synctest.Wait()
	if strings.Contains(p.log.String(), "panic") || strings.Contains(strings.Join(replies, ""), fault.Internal.Text) {
		p.t.Fatalf("%.600q has panicked:\n%s", commands, p.log)
	}
	if stillWaits := mayWait && errors.Is(err, os.ErrDeadlineExceeded); err != nil && !stillWaits {
		p.t.Fatalf("%.600q: got %.200q, and then %v", commands, replies, err)
	}
	return replies
}

func pipelineOn(conn net.Conn, commands [][]string) (replies []string, err error) {
	var input []byte
	for _, args := range commands {
		input = resp.AppendArray(input, len(args))
		for _, arg := range args {
			input = resp.AppendBulkString(input, arg)
		}
	}
	const patience = 4 * time.Second // repeated login failures delay a reply by up to 3 s
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	go func() { _, _ = conn.Write(input) }() // a failure shows in the replies
	reader := bufio.NewReader(conn)
	for range commands {
		reply, err := realredis.ReadReply(reader)
		if err != nil {
			return replies, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}
