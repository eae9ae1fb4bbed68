package slowlog

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/internal/dial"
)

// logOf encodes entries of the form ID/time/name.
func logOf(entries string) dial.Reply {
	log := dial.Reply{Kind: '*'}
	for e := range strings.FieldsSeq(entries) {
		fields := strings.Split(e, "/")
		log.Text += fmt.Sprintf("*3\r\n:%s\r\n:%s\r\n+%s\r\n", fields[0], fields[1], fields[2])
		log.N++
	}
	return log
}

func TestIDsStayUniqueAndIncreasing(t *testing.T) {
	var m Merged
	for _, step := range []struct {
		name, own, backend string
		count              int64
		want               string
	}{
		{"the latest entry", "1/30/c 0/10/a", "0/20/B", 1, "2/30/c"},
		{"older entries", "1/30/c 0/10/a", "0/20/B", 10, "2/30/c 1/20/B 0/10/a"},
		{"the backend's clock is behind", "1/30/c", "2/21/E 1/21/D 0/20/B", -1, "4/21/E 3/21/D 2/30/c 1/20/B"},
		{"an overtaken read", "0/10/a", "0/20/B", -1, "1/20/B 0/10/a"},
		{"the backend is down", "2/40/f", "", -1, "5/40/f"},
		{"it is back", "2/40/f", "2/21/E", -1, "5/40/f 4/21/E"},
		{"it has restarted", "2/40/f", "0/50/B", -1, "6/50/B 5/40/f"},
		{"a reset", "", "", -1, ""},
		{"equal commands", "4/60/g 3/60/g", "", -1, "8/60/g 7/60/g"},
	} {
		got, rest := dial.Cut(string(m.Get(logOf(step.own), logOf(step.backend), step.count)))
		if got != logOf(step.want) || rest != "" {
			t.Errorf("%s: got %v and %q, want %s", step.name, got, rest, step.want)
		}
	}
}

func TestMemoryIsBoundedWhileListedEntriesKeepTheirIDs(t *testing.T) {
	var m Merged
	m.Get(logOf("0/2/lock"), logOf("0/1/data"), -1)
	for id := range 10 * MaxEntries {
		m.Get(logOf(fmt.Sprintf("%d/3/other 0/2/lock", id+1)), dial.Reply{}, 0)
	}
	const want = "1/2/lock 0/1/data"
	if got, _ := dial.Cut(string(m.Get(logOf("0/2/lock"), logOf("0/1/data"), -1))); got != logOf(want) {
		t.Errorf("got %v, want %s", got, want)
	}
	if got, most := len(m.own.newer)+len(m.own.older), 6*MaxEntries; got > most {
		t.Errorf("got %d remembered IDs, want at most %d", got, most)
	}
}
