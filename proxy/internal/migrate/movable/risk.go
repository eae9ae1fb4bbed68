package movable

// Risk is an obstacle to a move that FORCE overrides. The zero value means no risk.
type Risk struct {
	// Neither ends with a period. The reply to a forced move has only the problem.
	Problem, Advice string
}

// String is the text of a refusal.
func (r Risk) String() string { return r.Problem + ". " + r.Advice }

// IsZero reports whether there is no risk.
func (r Risk) IsZero() bool { return r == Risk{} }
