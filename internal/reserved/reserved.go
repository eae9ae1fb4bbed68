// Package reserved recognizes the keys and channels that proxies use for themselves.
package reserved

// Prefix begins every reserved name.
const Prefix = "redlock-proxy:"

// ReceiptPrefix begins the keys that record the migration of another key; see package receipt.
const ReceiptPrefix = Prefix + "carried:"

// Is reports whether a name is reserved.
func Is[T string | []byte](name T) bool {
	return len(name) >= len(Prefix) && string(name[:len(Prefix)]) == Prefix
}
