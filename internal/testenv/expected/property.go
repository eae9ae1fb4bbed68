package expected

// The expected failures that the property test finds with two proxies.
const (
	// StaleTTL: one proxy extended a string lock, and another read it from a quorum with a master
	// that had not applied the extension yet, so it reported the earlier expiry.
	StaleTTL Failure = "stale TTL"

	// RevertedWatch: another proxy changed a watched key and restored it, and EXEC ran the
	// transaction because the key was as WATCH had read it.
	RevertedWatch Failure = "reverted watched key"
)
