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
	// Key means that the master abstains on one key, and votes on all others.
	Key

	// Rejected is an error reply with a code of its own. So are all kinds after it.
	Rejected
	// Full means that the master is out of memory.
	Full
	// NoScript means that the master has forgotten a script.
	NoScript
	// NoPermission means that the master's ACL forbids the call.
	NoPermission
	// Combined means that the ACL forbids this call or one that it was combined with.
	Combined
	// Changed means that the server is no longer what it was when it was verified.
	Changed
)

// Rejects reports whether the master replied with an error code such as OOM or READONLY.
func Rejects(k Kind) bool { return k >= Rejected }

// Transient reports whether an immediate retry may get a vote.
func (k Kind) Transient() bool { return k == Membership || k == Clock }

// Because returns a reason of this kind.
func (k Kind) Because(text string) Reason { return Reason{k, text} }

// Reason is a kind with its message. The zero value means that the master votes.
type Reason struct {
	Kind Kind
	Text string
}
