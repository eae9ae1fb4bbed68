package expected

// The expected failures that the property test finds with two proxies.
const (
	// RevertedWatch: another proxy changed a watched key and restored it, and EXEC ran the
	// transaction because the key was as WATCH had read it.
	RevertedWatch Failure = "reverted watched key"
)
