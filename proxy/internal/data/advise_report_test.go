package data

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/lockuse"
)

func adviceText(advice lockuse.Advice) string {
	var out strings.Builder
	(&report{addr: &dial.Addr{Address: "cache:6379"}, Advice: advice}).write(&out)
	return out.String()
}

func TestAdviseAndTheManualGiveTheSameSteps(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/migration.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n## From a single Redis\n")
	section, _, _ = strings.Cut(section, "\n#")
	steps := func(text string) (found []string) { // each step's first sentence, and its commands
		for _, line := range regexp.MustCompile(`(?m)^\d\. [^.]*|^ {5,}red.*`).FindAllString(text, -1) {
			found = append(found, strings.TrimSpace(line))
		}
		return found
	}
	advice := adviceText(lockuse.Advice{Locks: []lockuse.Finding{{Pattern: "lock:*"}}})
	got, want := steps(advice), steps(section)
	if len(got) == 0 || !slices.Equal(got, want) {
		t.Errorf("advise has\n%q\nthe manual has\n%q", got, want)
	}
}

func TestAdviseSuggestsAnotherTryOnlyIfItFoundNothing(t *testing.T) {
	found := []lockuse.Finding{{Pattern: "results"}}
	for want, advice := range map[string]lockuse.Advice{"Try again": {}, "None of the locks": {Inseparable: found}, "If you recognize": {Possible: []lockuse.Set{found}}} {
		if got := adviceText(advice); !strings.Contains(got, want) || want != "Try again" && strings.Contains(got, "Try again") {
			t.Errorf("got %s, want only %q", got, want)
		}
	}
}

func TestAdviseDrainsTheProxiesThatItRestarts(t *testing.T) {
	advice := adviceText(lockuse.Advice{Locks: []lockuse.Finding{{Pattern: "lock:*"}}})
	if got := regexp.MustCompile(`(?m)^ +redlock-proxy .* --drain-time \d+s `).FindAllString(advice, -1); len(got) != 2 {
		t.Errorf("got %s, want --drain-time in steps 1 and 3", advice)
	}
}

func TestAdviseWarnsOfThePauseBeforeTheSteps(t *testing.T) {
	intro, _, _ := strings.Cut(adviceText(lockuse.Advice{Locks: []lockuse.Finding{{Pattern: "lock:*"}}}), "\n1. ")
	for _, want := range []string{"pauses locking", "at least 3 s", "hash and sorted-set locks"} {
		if !strings.Contains(intro, want) {
			t.Errorf("got %s, want %s", intro, want)
		}
	}
}

func TestAdviseAsksToCloseOtherConnectionsToTheBackend(t *testing.T) {
	advice := adviceText(lockuse.Advice{Locks: []lockuse.Finding{{Pattern: "lock:*"}}})
	if want := "Your own connections and monitoring would stop the move"; !strings.Contains(advice, want) {
		t.Errorf("got %q, want %q", advice, want)
	}
}

func TestAdviseNamesTheRedissonUpgrade(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		advice := adviceText(lockuse.Advice{Locks: []lockuse.Finding{{Pattern: "lock:*"}}, LeavesMarkers: leaves})
		if strings.Contains(advice, "4.3.0") != leaves {
			t.Errorf("got %s, want the upgrade: %v", advice, leaves)
		}
	}
}

func TestAdviseWarnsOfAPlainDEL(t *testing.T) {
	locks := []lockuse.Finding{{Pattern: "lock:*"}}
	advice := adviceText(lockuse.Advice{Locks: locks, Unchecked: []string{"lock:job:*"}})
	for _, want := range []string{`plain DEL: ["lock:job:*"]`, "Compare the token", "safeUpdate", "6.7.0"} {
		if !strings.Contains(advice, want) {
			t.Errorf("got %s, want %s", advice, want)
		}
	}
	if advice := adviceText(lockuse.Advice{Locks: locks}); strings.Contains(advice, "plain DEL") {
		t.Errorf("got %s, want no warning", advice)
	}
}

func TestAdviseWarnsOfScriptsOnSeveralGroups(t *testing.T) {
	advice := adviceText(lockuse.Advice{Locks: []lockuse.Finding{{Pattern: "slots:*"}}, Spanning: []string{"slots:*", "ticket:*"}})
	if want := `without a common hash tag: ["slots:*" "ticket:*"]`; !strings.Contains(advice, want) {
		t.Errorf("got %s, want %s", advice, want)
	}
}

func TestAdviseMentionsTheLimitOfDataWaitWithEveryOffer(t *testing.T) {
	const want = "A lock command on the same connection ends the wait"
	found := []lockuse.Finding{{Pattern: "lock:*"}}
	for _, advice := range []lockuse.Advice{{Locks: found}, {Unverified: found}, {Possible: []lockuse.Set{found}}} {
		if got := adviceText(advice); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
