package abstain

import (
	"cmp"
	"strings"
)

// Waiting begins the reason of a master that lacks its vote only because others lack theirs.
const Waiting = "healthy, waiting for other masters"

// isWaiting reports whether the reason in "master: reason" is [Waiting].
func isWaiting(line string) bool {
	_, reason, _ := strings.Cut(line, ": ")
	return strings.HasPrefix(reason, Waiting)
}

// Summary joins lines of the form "master: reason", with each reason once. It omits the masters
// that are [Waiting], unless there are no others.
func Summary(missing []string) string {
	var reasons []string
	masters := map[string][]string{}
	for _, line := range missing {
		name, _, _ := strings.Cut(line, ": ")
		reason := line[len(name):]
		if masters[reason] == nil {
			reasons = append(reasons, reason)
		}
		masters[reason] = append(masters[reason], name)
	}
	var causes, waiting []string
	for _, reason := range reasons {
		if line := strings.Join(masters[reason], ", ") + reason; isWaiting(line) {
			waiting = append(waiting, line)
		} else {
			causes = append(causes, line)
		}
	}
	return cmp.Or(strings.Join(causes, "; "), strings.Join(waiting, "; "))
}
