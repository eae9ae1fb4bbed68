// Package expected lists the product's failures that the checks recognize by their cause.
//
// The checks also excuse known limits without naming an entry: see sim_check_excuses_test.go in
// redlock/masters, integration/torture/internal/excuse, and the repeated DEL in integration/compare.
// The scenes of TestSimulatedUnrecognizedLimits reproduce limits that no check accepts.
//
// A check may attribute a finding to an entry only with evidence of the entry's cause on the same
// key; any other finding fails the check. Each entry has a scene in the gate that must fail, so a
// fix must delete the entry. docs/limits.md describes their effects.
//
// "Avoided by consensus" marks the failures that do not affect a key which every proxy lists in
// --consensus-keys. "Simulated" means that the single-fault simulation finds the
// failure without the flag, and not with it. "Reasoned" means that no check compares the two modes,
// but the failure needs a Redlock copy, which such a key never gets.
package expected

// Failure names a cause of findings.
type Failure string

// As on Redis: a single Redis gives the same result for the same sequence of commands.
const (
	// LateRelease: the network delivered a release after its client had given up and locked again with the
	// same token. Its proxy had not been replaced, so it could not tell that release from a new one.
	LateRelease Failure = "late release"

	// OvertakenRelease: a release timed out while it was in flight to the masters. Its client's read overtook
	// it and showed the token, and the release then freed the lock. One Redis has the same race.
	OvertakenRelease Failure = "overtaken release"

	// ShortPause: a client gave up on the release of a hash lock, and locked again through another proxy, during
	// a pause that was too short for an absence. One Redis has the same race. No check accepts it as a cause.
	ShortPause Failure = "short pause"
)

// Undecided keys get errors or stay blocked: two histories need different replies, and leave the same
// state on the masters that a proxy can read. redlock/README.md lists them under "Limits of Redlock".
// A further repair rule could only shorten the time in which they occur.
const (
	// FrozenMajority: the register froze a key before its grant was completed, and one of the
	// granting masters was missing.
	FrozenMajority Failure = "frozen majority" // avoided by consensus: simulated

	// FrozenContenders: the leaver and the joiner of a replacement both hung, so two attempts were left
	// undecided. The register froze both, and only the leaver's vote could decide between them.
	FrozenContenders Failure = "frozen contenders" // avoided by consensus: reasoned

	// SparedContender: the leaver and the joiner of a replacement both hung, and a contended attempt
	// that may have had the leaver's vote timed out.
	SparedContender Failure = "spared contender" // avoided by consensus: reasoned

	// PinnedContender: a reader pinned an attempt that was giving way. Its proxy lacked the vote that
	// would decide between it and a rival's copy, so the acquire failed, but its lock stayed held.
	PinnedContender Failure = "pinned contender" // avoided by consensus: reasoned

	// AmbiguousRelease: a release of a shared token met another grant of that token, or a freeze,
	// while a master was missing. It cannot tell which grant held the lock.
	AmbiguousRelease Failure = "ambiguous release" // avoided by consensus: simulated
)

// Accepted costs are errors or delays, or need several faults. A fix would cost more than it gains.
// redlock/README.md has the reason for each entry under "Accepted costs".
const (
	// LateCompletion: a granting master was missing, and contenders kept the completion out until the
	// acquire's deadline. The holder's commands fail meanwhile. The copy is then on probation, so
	// "set, or extend if mine" cannot count it.
	LateCompletion Failure = "late completion" // avoided by consensus: reasoned

	// AdoptedLeftover: one master kept a frozen copy of a revoked attempt, and another lost its
	// data. The register could not rule out a quorum of the two, and adopted the attempt.
	AdoptedLeftover Failure = "adopted leftover" // avoided by consensus: reasoned

	// RevivedAttempt: a resync copied an acquire's first attempt, which only a minority had stored, to a master
	// that had lost data. A client read it, and the proxy's next attempt then stored the value a second time.
	RevivedAttempt Failure = "revived attempt" // avoided by consensus: reasoned

	// StackedPlaceholders: a master lost its data before the register had decided a key on which
	// another had a placeholder. Placeholders on a majority may stand for a held lock.
	StackedPlaceholders Failure = "stacked placeholders" // avoided by consensus: reasoned

	// WithdrawnVote: only an absent master's vote could decide a key. It lost no data, but the
	// resync after its withdrawal replaced that vote with a placeholder. This needs several faults and
	// blocks one key, whereas full masters would refuse every acquire.
	WithdrawnVote Failure = "withdrawn vote" // avoided by consensus: reasoned

	// RestartedVote is WithdrawnVote after a durable restart. A resync does not rely on an honest fsync.
	RestartedVote Failure = "restarted vote" // avoided by consensus: reasoned

	// ReplacedSource: the old server at a moved address missed a release, and kept running while
	// the members restarted. A resync copied its leftover to an intact master.
	ReplacedSource Failure = "replaced source" // avoided by consensus: reasoned

	// LateAcquire: a release missed one master, and its last try overtook the acquire on another.
	// This needs two bad links, and only blocks the key. An acquire does not check for traces.
	LateAcquire Failure = "late acquire" // avoided by consensus: reasoned

	// DeleteInChange: a membership change voided the votes of a delete that cannot be repeated.
	// The client gets an error, and can release the lock again with its token.
	DeleteInChange Failure = "delete in a membership change" // avoided by consensus: simulated

	// StaleRepair: a repair read a lock on one master just before its release there, and on another that
	// never got the release. A slow answer delayed the repair's copy until after the release. A read or
	// another repair then pinned that copy, so the released lock stayed held until it expired.
	// It needs a copy that no trace could refuse, as LateCopy does.
	StaleRepair Failure = "stale repair" // avoided by consensus: reasoned

	// RevokedGrant: a quorum granted an acquire whose client got no OK, and then read its token through the
	// same proxy, which does not pin its own grants. A granting master lost its vote before a slow master's
	// refusal arrived. The proxy then ruled out a quorum, and rolled the held lock back.
	RevokedGrant Failure = "revoked grant" // avoided by consensus: reasoned

	// ForgottenExpiry: all masters lost their data, and a surviving proxy had missed the
	// announcement of an unusually long lock, so it granted the lock again.
	ForgottenExpiry Failure = "forgotten expiry"

	// ForgottenCounter: every master and proxy that knew of a key without a TTL lost its state,
	// so the delayed restart did not wait for that key's hour.
	ForgottenCounter Failure = "forgotten counter"

	// ForgottenRestart: a durable master restarted, and the proxy that knew it to be intact stopped before
	// its resync. Another master then lost its data, so a delayed restart stopped locking.
	ForgottenRestart Failure = "forgotten restart"

	// UnansweredRelease: a release got an error or no reply. It freed the lock, but its signal or
	// message did not reach the waiters. A waiter with python-redis-lock's key names is not affected.
	UnansweredRelease Failure = "unanswered release"

	// UnannouncedWaiter: a proxy answered a release before it had heard of another proxy's waiter.
	// It died before it had written the signal and notified that proxy. A waiter with
	// python-redis-lock's key names is not affected.
	UnannouncedWaiter Failure = "unannounced waiter"

	// ShortLease: a contended write in the register took longer than its TTL.
	ShortLease Failure = "short lease"

	// DuelingProxies: proxies kept outbidding each other for a key in the register while round trips
	// were slow, so a correct reply took seconds, or an extend became overdue and failed.
	// Queueing them on the masters would halve a hot lock's rate.
	DuelingProxies Failure = "dueling proxies"

	// FullWindow: fsyncs suddenly took over 250 ms, while the round trip was 0.9 ms or more. A proxy's window of
	// batches filled up, so a call waited for two fsyncs in the proxy and two on the masters, and its round timed out.
	FullWindow Failure = "full window"

	// MissedInheritance: proxies near different masters contended for a group, so that masters often lacked
	// the value that a write replaced. They could not count its time in transit, and TTLs ran over 3 % slow.
	MissedInheritance Failure = "missed inheritance"

	// UnsentAcquire: a client half-closed its connection, and one of its commands then got an error, because an
	// acquire of its key had to be sent late: after a wait for an earlier acquire, or again for a large value.
	UnsentAcquire Failure = "unsent acquire" // avoided by consensus: reasoned
)

// Without grant IDs: the cost of --unique-tokens. Leaving that option unset is their remedy.
const (
	// OvertakenGrant: under --unique-tokens, another command changed a key before its SET NX was
	// decided. Without a grant ID, the proxy cannot tell whether that SET created the key.
	OvertakenGrant Failure = "overtaken grant" // avoided by consensus: reasoned

	// UnpinnedGrant: a client read its own token from a grant without an ID, which is never pinned. Its
	// proxy then gave way to a rival, because it had not received or had revoked one of the votes.
	UnpinnedGrant Failure = "unpinned grant" // avoided by consensus: reasoned

	// SummedAttempts: without grant IDs, a client read its own token from the copies of two failed
	// attempts, neither of which had a quorum. The proxy then rolled them back.
	SummedAttempts Failure = "summed attempts" // avoided by consensus: reasoned

	// PostponedCopy: one proxy compensated a master's clock step after another's resync had copied a lock
	// there. A resync never shortens a copy without a grant ID, so the copy outlives its TTL by that step.
	PostponedCopy Failure = "postponed copy" // avoided by consensus: reasoned
)

// Before the upgrade: only a proxy of release 0.11.0 is affected, while it follows record format 3.
const (
	// ErasedVote: a GETSET found its key free on a quorum, but a rival's release had deleted the
	// key on one of those masters in between. The next client finds it free too.
	ErasedVote Failure = "erased vote"
)

// Open bugs can give a second holder, a wrong reply or a lost write with default settings and at most
// one fault. An option that avoids one does not close it. docs/limits.md lists them under "Open bugs",
// together with those that no check recognizes.
const (
	// UnclosedRelease: a client gave up on a release without closing its connection, and locked again with the
	// same token through another proxy. Its first proxy could not tell it from a client that still waited,
	// because it knew either no time of the release, or none of the grant.
	// Closing every connection of a replaced proxy would prevent it, but would fail the clients that do wait.
	UnclosedRelease Failure = "unclosed release"

	// LateCopy: repair or a completion copied a lock to a master that had executed its release. With the
	// masters that the release had not reached, a quorum showed the lock. No other master ruled that out,
	// because it was slow or down. Nothing is granted twice, but a client that works on that wrong reply,
	// without an acquire, can be a second holder. The release's trace refuses such a copy, unless a proxy
	// of 0.12.0 sent either, the master lost its data, or the key has no trace: it is under --unique-tokens,
	// or it is not the first that a release of several keys deletes.
	LateCopy Failure = "late copy" // avoided by consensus: reasoned

	// UnextendedCopy: a client read its token after a failed release. Of the copies that the release had left,
	// one had missed an extension, so the lock lost its quorum before the extended TTL had passed.
	UnextendedCopy Failure = "unextended copy" // avoided by consensus: reasoned

	// RevertedWatch: another proxy wrote a Redlock lock that was watched alone, and so had no mark. EXEC
	// ran the transaction because the token, the grant ID and roughly the expiry were as WATCH had read them.
	RevertedWatch Failure = "reverted watched key" // avoided by consensus: reasoned

	// DroppedRelease: a client gave up on the acquire of a hash lock and on its release, while another
	// proxy wrote to the lock's group. Its proxy granted the acquire late, and then dropped the release,
	// because it could not tell that grant from one of the other proxy. The lock stays held until it expires.
	DroppedRelease Failure = "dropped release"

	// StuckCopy: a lock was copied to a master that had executed its release, by a repair that crossed
	// the release or by a handoff that did not hear a witness in time. The copy formed a quorum with masters
	// that never got the release. It was not taken back, so the released lock stayed held until it expired.
	// It needs a copy that no trace could refuse, as LateCopy does.
	StuckCopy Failure = "stuck copy" // avoided by consensus: reasoned

	// OrphanedAttempt: a proxy and a master failed together, while an acquire, its completion or
	// its release was in flight. Only that master's vote could decide the key.
	OrphanedAttempt Failure = "orphaned attempt" // avoided by consensus: simulated

	// OrphanedDiscard: masters skipped a release of several keys because one key was frozen. A proxy
	// and a master then failed together, while that proxy was deleting the remaining copies.
	OrphanedDiscard Failure = "orphaned discard" // avoided by consensus: reasoned

	// DividedZones: the link between two zones was cut, and a lock's copies differed between them.
	// A proxy in one zone needed the vote of the other, or vouched for a lock that was released there.
	DividedZones Failure = "divided zones" // avoided by consensus: simulated

	// PresumedRelease: frozen masters skipped a release of several keys, so it got no traces there. It answered 1,
	// as the holder of a lock must, although it had raced with another delete that did so too.
	PresumedRelease Failure = "presumed release" // avoided by consensus: reasoned

	// YieldedGrant: an attempt denied another acquire, and then gave way, because its proxy had not
	// received or had revoked one of its votes. The denied client then read the lock as free.
	YieldedGrant Failure = "yielded grant" // avoided by consensus: simulated

	// TiedContender: a member hung during a replacement, and an attempt on exactly half of the masters
	// denied another acquire. It then gave way, and the denied client read the lock as free.
	TiedContender Failure = "tied contender" // avoided by consensus: reasoned

	// SplitDelete: deletes through several proxies each removed a minority of a key's copies. A DEL
	// among them assumed that another had removed a majority, so it wrongly answered 0. One of the deletes
	// left no trace at that key, as those of 0.12.0 do not.
	SplitDelete Failure = "split delete" // avoided by consensus: reasoned
)
