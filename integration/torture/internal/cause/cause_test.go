package cause

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

// scene is a finding with the history of the key k. Each line of its text is one of:
//
//	proxy NUMBER SENT ARRIVED COMMAND -> REPLY
//	found NUMBER SENT ARRIVED COMMAND -> REPLY   (the command of the finding)
//	unclosed NUMBER SENT ARRIVED COMMAND -> REPLY
//	master NUMBER TIME stores TOKEN [ID] | refuses TOKEN | COMMAND
//	absent|failed NUMBER FROM TO                 (a master, or a proxy)
//	killed NUMBER TIME 0                         (a proxy)
//	cut NUMBER FROM TO                           (the clients' link to a proxy)
type scene struct {
	kind ledger.Kind
	text string
}

// with replaces parts of the text.
func (s scene) with(oldAndNew ...string) scene {
	s.text = strings.NewReplacer(oldAndNew...).Replace(s.text)
	return s
}

func (s scene) as(kind ledger.Kind) scene { return scene{kind: kind, text: s.text} }

func (s scene) parse() (ledger.Finding, Evidence) {
	f, e := ledger.Finding{Kind: s.kind}, Evidence{Key: "k", Writes: make([][]ledger.Write, 4)}
	for line := range strings.Lines(strings.TrimSpace(s.text)) {
		words := strings.Fields(line)
		index, from, to := number(words[1])-1, time.Duration(number(words[2])), time.Duration(number(words[3]))
		switch words[0] {
		case "master":
			e.Writes[index] = append(e.Writes[index], parseWrites(from, words[3:])...)
		case "absent":
			e.Outages = append(e.Outages, ledger.Outage{Master: index, From: from, To: to})
		case "failed":
			e.FailedProxies = append(e.FailedProxies, index)
		case "killed":
			e.Deaths = append(e.Deaths, ledger.Death{Proxy: index, At: from})
		case "cut":
			e.ClientCuts = append(e.ClientCuts, ledger.ClientCut{Proxy: index, From: from, To: to})
		default:
			op := ledger.Op{Proxy: index, Sent: from, Arrived: to, Unclosed: words[0] == "unclosed"}
			op.Command, op.Reply, _ = strings.Cut(strings.Join(words[4:], " "), " -> ")
			if e.Ops = append(e.Ops, op); words[0] == "found" {
				f.Op = op
			}
		}
	}
	return f, e
}

func number(word string) int {
	n, _ := strconv.Atoi(word)
	return n
}

func parseWrites(at time.Duration, words []string) []ledger.Write {
	set := ledger.Write{At: at, Args: []string{"SET", "k", words[1], "NX"}}
	switch words[0] {
	case "stores":
		return []ledger.Write{set, {At: at, Args: []string{"SET", companionPrefix + "k", words[len(words)-1]}}}
	case "refuses":
		return []ledger.Write{set}
	}
	return []ledger.Write{{At: at, Args: words}}
}

type scenes map[string]scene

// unexplained is the result for a finding that no recognizer accepts.
const unexplained expected.Failure = ""

func check(t *testing.T, want expected.Failure, all scenes) {
	t.Helper()
	for name, s := range all {
		if got, _ := Of(s.parse()); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// split is a race in which a comes first on master 1, and b on master 2.
const split = `
	master 1 11 stores a
	master 2 11 stores b
	master 1 12 refuses b
	master 2 12 refuses a`

func TestReplay(t *testing.T) {
	const batch = "MSETNX k a " + companionPrefix + "k 7"
	for writes, want := range map[string]string{
		"stores a; refuses b":                         "a",
		"stores a; DEL other k":                       "",
		"stores a; DEL " + companionPrefix + "k":      "a",
		"stores a; DEL k; HSET k copy a":              "a",
		"stores a; DEL k; HSET k copy a; HDEL k copy": "",
		batch + "; PEXPIREAT k 1":                     "a",
		"stores b; " + batch + "; refuses a":          "b",
	} {
		_, e := scene{text: "master 1 1 " + writes}.with(";", "\nmaster 1 1").parse()
		if got := newHistory(e).masters[0].copyAt(2).token; got != want {
			t.Errorf("%s: got %q, want %q", writes, got, want)
		}
	}
}
