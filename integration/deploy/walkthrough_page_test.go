package deploy

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pageStep is a fenced block of the walk-through, or consecutive commands with the same prompt.
type pageStep struct {
	language, code string // of a fenced block
	prompt         string
	commands       []pageCommand
}

type pageCommand struct {
	text   string
	output []string // empty if only the exit code matters
}

var promptLine = regexp.MustCompile(`^    ([\w-]+)\$ (.*)`)

// parseWalkThrough returns all code of a page, in order.
func parseWalkThrough(t *testing.T, page string) (steps []*pageStep) {
	t.Helper()
	var open *pageStep
	for line := range strings.SplitSeq(page, "\n") {
		language, fence := strings.CutPrefix(line, "```")
		command := promptLine.FindStringSubmatch(line)
		switch {
		case fence && language != "":
			open = &pageStep{language: language}
			steps = append(steps, open)
		case !fence && open != nil && open.language != "":
			open.code += line + "\n"
		case command != nil:
			if open == nil || open.prompt != command[1] {
				open = &pageStep{prompt: command[1]}
				steps = append(steps, open)
			}
			open.commands = append(open.commands, pageCommand{text: command[2]})
		case !strings.HasPrefix(line, "    "):
			open = nil
		case open == nil:
			t.Fatalf("this code has neither a prompt nor a language: %s", line)
		default:
			last := &open.commands[len(open.commands)-1]
			last.output = append(last.output, line)
		}
	}
	return steps
}

// variableOutput matches what differs between runs: addresses, hashes of tokens, durations, and two counts.
var variableOutput = regexp.MustCompile(`\b(\d+\.){3}\d+:\d+|\b[0-9a-f]{8}\b|\b\d[\d.m]*s\b|(?P<keep>move to the masters: |\*" )[1-9]\d*`)

// lineNumber is what redis-cli puts before each element of an array.
var lineNumber = regexp.MustCompile(`(?m)^ *\d+\)`)

// The walk-through runs only in the long tier, so the gate checks that it still fits the shipped file.
func TestWalkThroughUncommentsLinesOfTheShippedFile(t *testing.T) {
	steps := parseWalkThrough(t, readFile(t, walkThroughPage))
	i := slices.IndexFunc(steps, func(s *pageStep) bool { return s.language == "ini" })
	if i < 0 {
		t.Fatal("the page has no settings")
	}
	commented := regexp.MustCompile(`(?m)^#REDLOCK_.*\n`).FindAllString(readFile(t, "redlock-proxy.env"), -1)
	if got, want := steps[i].code, strings.ReplaceAll(strings.Join(commented, ""), "#", ""); got != want {
		t.Errorf("the page has\n%sand the file has\n%s", got, want)
	}
}

func TestShippedSettingsAreAccepted(t *testing.T) {
	for _, pattern := range []string{`(?m)^(REDLOCK_\w+)=(.*)`, `(?m)^#?(REDLOCK_\w+)=(.*)`} {
		env := map[string]string{}
		for _, setting := range regexp.MustCompile(pattern).FindAllStringSubmatch(readFile(t, "redlock-proxy.env"), -1) {
			env[setting[1]] = setting[2]
		}
		if _, port, _ := strings.Cut(env["REDLOCK_METRICS_ADDR"], ":"); !strings.Contains(readFile(t, "haproxy.cfg"), " port "+port+`"`) {
			t.Errorf("haproxy.cfg does not check the metrics port %q", port)
		}
		checkSettings(t, env)
	}
}
