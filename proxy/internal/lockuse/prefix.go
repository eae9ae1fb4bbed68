package lockuse

import (
	"fmt"
	"slices"
	"strings"

	"redlock-proxy/proxy/internal/keyshape"
)

// widen replaces each accepted pattern with its shortest prefix that holds only locks. That
// covers the jobs that did not run during the window.
func (j *judge) widen(families []*family) {
	verdicts := map[string]bool{}
	isSafe := func(pattern string) bool {
		if _, known := verdicts[pattern]; !known {
			verdicts[pattern] = j.holdsOnlyLocks(pattern)
		}
		return verdicts[pattern]
	}
	for _, f := range families {
		prefixes := lockPrefixes(f.patterns[0])
		if i := slices.IndexFunc(prefixes, isSafe); i >= 0 && prefixes[i] != f.patterns[0] {
			f.widenedFrom, f.patterns = f.patterns[0], prefixes[i:i+1]
		}
	}
}

// lockPrefixes returns a pattern for each prefix that is named like a lock, shortest first.
// A prefix ends with a colon or, after the last colon, with other punctuation. It cuts no hash tag.
func lockPrefixes(pattern string) (patterns []string) {
	lastColon := strings.LastIndexByte(pattern, ':')
	for i := range len(pattern) {
		prefix := pattern[:i+1]
		ends := pattern[i] == ':' || i > lastColon && strings.IndexByte("._-/|#", pattern[i]) >= 0
		if ends && keyshape.SoundsLikeLock(prefix) && strings.Count(prefix, "{") == strings.Count(prefix, "}") {
			patterns = append(patterns, prefix+"*")
		}
	}
	return patterns
}

// holdsOnlyLocks judges a pattern without the other advised ones. Those cover the partners of the
// locks that were seen, but would miss the partners of an unseen lock, and so split its units.
func (j *judge) holdsOnlyLocks(pattern string) bool {
	keys := j.matches(pattern)
	for k := range keys {
		if j.mustStay(k) || j.isData(k, certain) {
			return false
		}
		if f := j.all[k.shape]; f.isField() || f.has(fetched) && !f.has(accompanies) {
			return false
		}
	}
	return len(j.splitUnits(keys)) == 0
}

// idleNote names the shapes under a widened pattern that only their name marks as locks. A lock that
// is held throughout the window looks the same as idle data with a TTL.
func (j *judge) idleNote(pattern string) string {
	if shapes := j.quoteShapes(pattern, func(f *family) bool { return f.rank < certain && !f.has(accompanies) }); shapes != "" {
		return "; check that " + shapes + " are locks too"
	}
	return ""
}

// quoteShapes lists some of the families that a pattern matches, or returns "" if it includes none.
func (j *judge) quoteShapes(pattern string, include func(*family) bool) string {
	const maxNamed = 5
	var shapes []string
	for _, f := range j.familiesOf(pattern) {
		if include(f) {
			shapes = append(shapes, f.shape)
		}
	}
	switch {
	case len(shapes) > maxNamed:
		return fmt.Sprintf("%q and %d more", shapes[:maxNamed], len(shapes)-maxNamed)
	case len(shapes) > 0:
		return fmt.Sprintf("%q", shapes)
	}
	return ""
}
