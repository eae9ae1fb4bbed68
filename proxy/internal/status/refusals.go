package status

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
)

const maxRefusalKinds = 20

// refusals counts the commands that the proxy has refused although Redis may serve them. The dry run
// lists them, because they fail with any patterns, and REDLOCK FAILURES keeps only recent ones.
type refusals struct {
	mu    sync.Mutex // guards total and kinds
	total int
	kinds map[string]int // by command and error text
}

// note counts a failure if its cause is a limit or a missing feature. args may be nil.
func (r *refusals) note(why fault.Cause, f *failure, args [][]byte) {
	if why != fault.Limit && why != fault.Unsupported {
		return
	}
	if key, ok := descriptor.FirstKey(args); ok { // hide it like a value, so that all keys share a line
		args = append(slices.Clip(args), key)
	}
	kind := escaped(f.kind + ": " + withoutValues(f.text, args))
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.kinds == nil {
		r.kinds = map[string]int{}
	}
	r.total++
	if r.kinds[kind] > 0 || len(r.kinds) < maxRefusalKinds {
		r.kinds[kind]++
	}
}

// lines returns nil if nothing was refused.
func (r *refusals) lines() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.total == 0 {
		return nil
	}
	lines := []string{fmt.Sprintf("Commands that the proxy already refuses as too large or unsupported: %d.", r.total)}
	for _, kind := range slices.Sorted(maps.Keys(r.kinds)) {
		lines = append(lines, fmt.Sprintf("  %s (%d)", kind, r.kinds[kind]))
	}
	return lines
}
