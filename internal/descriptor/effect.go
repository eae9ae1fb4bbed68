package descriptor

// Effect is a set of things that a command does, whatever its options.
type Effect uint32

// Reads and Writes are the access that ACL key patterns must allow. As in Redis, a command that
// only reports existence or size has neither.
const (
	Reads Effect = 1 << iota
	Writes

	Fetches // returns a string, or the values in a collection
	Finds   // returns nil or 0 if the argument after the key is not a field or member
	Matches // compares every member with a pattern

	Stores   // replaces the key with a string
	Updates  // adds to the value or changes a part, and creates the key if necessary
	IfAbsent // writes only if the key or field is absent
	Expires  // sets the TTL
	Persists // may remove the TTL, and keeps the value
	Deletes  // deletes the key
	Compares // writes only if the value meets a condition
	Removes  // removes the named fields or members
	Trims    // removes a range of members

	PerKey        // treats its keys independently, so it can be split
	Lists         // depends on all keys of the database
	OtherDatabase // can reach another database than the selected one

	ScriptText // runs the script in its first argument
	ScriptSHA  // runs the script with that SHA-1
	Function   // runs a function that the server has loaded

	Script = ScriptText | ScriptSHA
)

// Any reports whether e has at least one of some effects.
func (e Effect) Any(effects Effect) bool { return e&effects != 0 }
