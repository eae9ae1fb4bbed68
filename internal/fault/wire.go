package fault

// A reply on the wire has no cause, so its readers match these codes and phrases. Released
// versions of "redlock-proxy run" do so too: never reword them.
const (
	CodeNoQuorum    = "NOQUORUM"
	CodeUnavailable = "UNAVAILABLE" // see --noquorum-code
	CodeClusterDown = "CLUSTERDOWN" // see --noquorum-code
	CodeAborted     = "EXECABORT"

	Discarded     = CodeAborted + " Transaction discarded because of: "
	NoScript      = "NOSCRIPT No matching script. Please use EVAL."
	ScriptRefused = "ERR redlock-proxy: this script "

	// An ERR that contains one of these is temporary.
	Migrating  = "migrating"
	MaxClients = "max number of clients reached"
)

// Unfetched completes [ScriptRefused]. No client sees it: the proxy carries the key, and runs the script again.
const Unfetched = "uses a key that has not migrated yet"
