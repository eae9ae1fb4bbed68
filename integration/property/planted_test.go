package property

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// edit changes a text that occurs once in a file of the product. In the new text, FAULT is true
// if the fault is active, and OLD is the old text.
type edit struct{ file, old, new string }

const (
	inPipeline = "proxy/internal/pipeline/"
	inExec     = "proxy/internal/exec/"

	returnEarly = "OLD\nif FAULT { return }"
	omit        = "if !FAULT { OLD }"
)

// plantedFaults has a deliberate fault for each rule that a connection asserts.
var plantedFaults = []struct {
	rule  string
	edits []edit
}{
	{"a job starts after the earlier jobs on its keys",
		[]edit{{inPipeline + "order.go", "func (s *Slot) blocks(next *Slot) bool {", "OLD\nif FAULT && s.blockers > 0 && next.resume == nil { return false }"}}},
	{"a job restarts in order after the earlier jobs on its keys have completed",
		[]edit{{inPipeline + "start.go", "if earlier.blocks(s) {", "if earlier.blocks(s) && !FAULT {"}}},
	{"a write starts after the earlier reads and acquires of its keys are decided",
		[]edit{{inPipeline + "order.go", "if s.needsOutcomeOf(earlier) {", "if s.needsOutcomeOf(earlier) && !FAULT {"}}},
	{"a job does not restart after its followers have been executed",
		[]edit{{inExec + "chain.go", "c.leader.job.step()", "if j := c.leader.job; FAULT && n > 0 { j.restart(j.propose) }\nOLD"}}},
	{"a slot that is ready or starting waits for no other",
		[]edit{{inPipeline + "repeat.go", "l.ready = false", omit}}},
	{"a slot is not completed while it is ready",
		[]edit{{inPipeline + "write.go", "s.ready = false", omit}}},
	{"only a running job completes its slot",
		[]edit{{inPipeline + "chain.go", "f.blockers, f.resume = 0, nil", "f.resume = nil\nif f.blockers = 0; FAULT { f.blockers = 2 }"}}},
	{"replies are written in command order, and once",
		[]edit{{inPipeline + "write.go", "if !s.isDue() || p.behind", "if FAULT && !s.isDue() { continue }\nOLD"}}},
	{"a slot is recycled after its reply",
		[]edit{{inPipeline + "write.go", "p.batch = p.batch[:i]\n\t\t\treturn nil", "if !FAULT { p.batch = p.batch[:i] }\nreturn nil"}}},
	{"a job is settled before it is recycled",
		[]edit{{inPipeline + "write.go", "if s := p.batch[p.settled]; s.job != nil", "OLD && !(FAULT && p.out.Lost())"}}},
	{"a job is settled or abandoned only if it has started, and once",
		[]edit{{inPipeline + "close.go", "return s.launched || s.resume != nil", "OLD || FAULT && s.job != nil"}}},
	{"a dead pipeline abandons every started job",
		[]edit{{inPipeline + "close.go", "!s.starting && s.hasStarted()", "OLD && !(FAULT && s.ready)"}}},
	{"the reader commits or withdraws every slot",
		[]edit{{"proxy/session.go", "return s.pipeline.Commit() && more", "if FAULT && !more { return false }\nOLD"}}},
	{"the memory of a slot is returned with its reply",
		[]edit{{inPipeline + "write.go", "p.held -= int64((*at).held)", "if !FAULT || !(*at).Failed() { OLD }"}}},
	{"no memory stays reserved after the last connection",
		[]edit{{inPipeline + "memory.go", "held := p.reported", "OLD\nif FAULT && p.dead { held = 0 }"}}},
	{"a reservation at the gate is returned once",
		[]edit{{inExec + "admission.go", "r.rounds, r.used = r.rounds-r.used, 0", omit}}},
	{"a connection returns its reservation before it waits for another",
		[]edit{{inExec + "admission.go", "c.tryReserve(gate, c.roundsOf(cmds...)) {", "OLD\nif FAULT { return c.await(gate, following, cmds...) }"}}},
	{"a connection ends without a reservation at the gate",
		[]edit{{inExec + "admission.go", "func (c *Conn) Served() {", returnEarly}, {inExec + "admission.go", "func (c *Conn) Unreserve() {", returnEarly}}},
	{"a connection ends without watched keys",
		[]edit{{"proxy/session.go", "s.resetTransaction()\n\ts.pipeline.End()", "if !FAULT { s.resetTransaction() }\ns.pipeline.End()"}}},
	{"a job finishes only operations that it has started",
		[]edit{{inExec + "job.go", "func (j *job) Started() { j.finishOne()", "OLD\nif FAULT && j.waiter != nil { j.finishOne(); j.finishOne() }"}}},
	{"a job that is proposing has a proposal",
		[]edit{{inExec + "route.go", "j.group = &proposal{keys: r.keys}", omit}}},
	{"a job that is proposing advances with the register's answer",
		[]edit{{inExec + "chain.go", "j.stored, j.chain = &r.stored, c", "if !FAULT || j.state != proposing { OLD }"}}},
	{"a job that is midway is never a follower",
		[]edit{{inExec + "chain.go", "if j.midway {", "if j.midway && !FAULT {"}}},
	{"a job that has skipped its vote does not send it",
		[]edit{{inExec + "job.go", "j.skipVote()", "OLD\nif FAULT { j.vote() }"}}},
}

// plantedSources returns the product's files that have a fault, by path. TEST_FAULT selects the active one.
func plantedSources(t *testing.T) map[string]string {
	sources := map[string]string{}
	for i, fault := range plantedFaults {
		for _, e := range fault.edits {
			if sources[e.file] == "" {
				sources[e.file] = readSource(t, filepath.Join("../..", e.file))
			}
			if n := strings.Count(sources[e.file], e.old); n != 1 {
				t.Fatalf("%s has %q %d times, want once", e.file, e.old, n)
			}
			planted := strings.NewReplacer("OLD", e.old, "FAULT", fmt.Sprintf("(activeFault == %q)", strconv.Itoa(i))).Replace(e.new)
			sources[e.file] = strings.Replace(sources[e.file], e.old, planted, 1)
		}
	}
	for _, dir := range []string{"proxy/", inPipeline, inExec} {
		sources[dir+"active_fault.go"] = "package " + filepath.Base(dir) + "\nimport \"os\"\nvar activeFault = os.Getenv(\"TEST_FAULT\")"
	}
	return sources
}

func readSource(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEveryAssertionHasAPlantedFault(t *testing.T) {
	plantedSources(t)
	unused := map[string]bool{}
	for _, fault := range plantedFaults {
		unused[fault.rule] = true
	}
	assertion := regexp.MustCompile(`invariant\.Assert\(.*, "(.*)"\)`)
	for _, dir := range []string{"proxy", inPipeline, inExec, "internal/admission"} {
		files, _ := filepath.Glob(filepath.Join("../..", dir, "*.go")) // the pattern is valid
		for _, file := range files {
			for _, match := range assertion.FindAllStringSubmatch(readSource(t, file), -1) {
				if !unused[match[1]] {
					t.Errorf("%s: %q needs a planted fault of its own", file, match[1])
				}
				delete(unused, match[1])
			}
		}
	}
	for rule := range unused {
		t.Errorf("nothing asserts %q", rule)
	}
}

// maxSearches bounds the searches for one fault. A search ends at its first finding, which can be
// a wrong reply or another rule.
const maxSearches = 8

var finding = regexp.MustCompile(`invariant violated: .*|panic: .*|\[rapid\] .*|PASS`)

func TestPlantedFaultsTripTheirAssertions(t *testing.T) {
	tier.Set(t, tier.Invariants)
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -tags=invariants")
	binary, err := harness.BuildWith("../..", t.TempDir(), plantedSources(t))
	if err != nil {
		t.Fatal(err)
	}
	seed := flag.Lookup("rapid.seed").Value.String()
	for i, fault := range plantedFaults {
		t.Run(fault.rule, func(t *testing.T) {
			var output []byte
			for n := range maxSearches {
				search := exec.Command(os.Args[0], "-test.run=^TestInterleavedPipelines$", "-rapid.checks=200", "-rapid.shrinktime=0s", fmt.Sprint("-rapid.seed=", seed, n, "000"))
				search.Env = append(os.Environ(), "TEST_PROXY_BINARY="+binary, fmt.Sprint("TEST_FAULT=", i))
				output, _ = search.CombinedOutput() // it is expected to fail
				if strings.Contains(string(output), "invariant violated: "+fault.rule+"\n") {
					return
				}
				t.Logf("search %d ended with %q", n, finding.Find(output))
			}
			t.Errorf("the assertion did not fail; the last search printed:\n%s", output)
		})
	}
}
