package lockuse

import (
	"slices"
	"strings"
)

// minSiblings is how many families must differ in only one segment before it counts as an ID.
const minSiblings = 10

// variants returns the family's shape with one segment at a time as an ID, except the first.
func (f *family) variants() (patterns []string) {
	segments := strings.Split(f.shape, ":")
	for i := len(segments) - 1; i > 0; i-- {
		patterns = append(patterns, strings.Join(slices.Replace(slices.Clone(segments), i, i+1, "*"), ":"))
	}
	return patterns
}

// countSiblings counts the families that may be in a set, by their variants. A variant gets no count
// if one of its families is written like data, or cannot move.
func (o *offerer) countSiblings() map[string]int {
	counts, spoiled := map[string]int{}, map[string]bool{}
	for _, f := range o.all {
		mayBeOffered := f.rank != notLock || o.partners[f] != nil
		for _, pattern := range f.variants() {
			switch {
			case f.unserved() != "", !mayBeOffered && f.has(overwritten):
				spoiled[pattern] = true
			case mayBeOffered:
				counts[pattern]++
			}
		}
	}
	for pattern := range spoiled {
		delete(counts, pattern)
	}
	return counts
}

// siblingPattern returns one pattern for many families whose IDs are words, or else the family's shape.
func (o *offerer) siblingPattern(f *family) string {
	isDeeper := func(other *family) bool { return strings.Count(other.shape, ":") != strings.Count(f.shape, ":") }
	for _, pattern := range f.variants() {
		if o.siblings[pattern] >= minSiblings && hasFixedPart(pattern) && !slices.ContainsFunc(o.familiesOf(pattern), isDeeper) {
			return pattern
		}
	}
	return f.shape
}
