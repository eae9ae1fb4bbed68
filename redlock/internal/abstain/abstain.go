// Package abstain classifies why a master's reply does not count as a vote, so
// that decisions never depend on the wording shown to operators.
package abstain

// Kind is the part of a reason that code may act on.
type Kind uint8

const (
	// Other needs no special handling. It is also the kind of a reply that votes.
	Other Kind = iota
	// Membership means that an admission or membership change is taking effect.
	Membership
	// Clock means that the master's clock moved and is being compared with the others.
	Clock
)

// Transient reports whether an immediate retry may get a vote.
func (k Kind) Transient() bool { return k == Membership || k == Clock }

// Because returns a reason of this kind.
func (k Kind) Because(text string) Reason { return Reason{k, text} }

// Reason is a kind with its message. The zero value means that the master votes.
type Reason struct {
	Kind Kind
	Text string
}
