// Package receipt names the short-lived keys that record the migration of another key.
package receipt

import (
	"strings"

	"redlock-proxy/internal/reserved"
	"redlock-proxy/resp/keyspace"
)

// Prefix begins every receipt. Unlike the proxies' other keys, receipts are replicated like a
// client's.
const Prefix = reserved.ReceiptPrefix

// Is reports whether a name is that of a receipt.
func Is[T string | []byte](name T) bool {
	return len(name) >= len(Prefix) && string(name[:len(Prefix)]) == Prefix
}

// Of returns the name of a key's receipt. It is in the key's group, if a hash tag can name that.
func Of(key string) string {
	if len(keyspace.Group([]byte(key))) == len(key) {
		return Prefix + "{" + key + "}"
	}
	return Prefix + ":" + key
}

// Key is the inverse of [Of]. It returns any other name unchanged.
func Key(name string) string {
	if key, ok := strings.CutPrefix(name, Prefix+"{"); ok {
		return strings.TrimSuffix(key, "}")
	}
	return strings.TrimPrefix(name, Prefix+":")
}
