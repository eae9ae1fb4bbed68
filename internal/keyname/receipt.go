package keyname

import "strings"

// ReceiptPrefix begins every receipt: a short-lived key that records the migration of another key.
// Unlike the proxies' other keys, receipts are replicated like a client's.
const ReceiptPrefix = ReservedPrefix + "carried:"

// IsReceipt reports whether a name is that of a receipt.
func IsReceipt[T string | []byte](name T) bool {
	return len(name) >= len(ReceiptPrefix) && string(name[:len(ReceiptPrefix)]) == ReceiptPrefix
}

// ReceiptOf returns the name of a key's receipt. It is in the key's group, if a hash tag can name that.
func ReceiptOf(key string) string {
	if len(Group([]byte(key))) == len(key) {
		return ReceiptPrefix + "{" + key + "}"
	}
	return ReceiptPrefix + ":" + key
}

// KeyOfReceipt is the inverse of [ReceiptOf]. It returns any other name unchanged.
func KeyOfReceipt(name string) string {
	if key, ok := strings.CutPrefix(name, ReceiptPrefix+"{"); ok {
		return strings.TrimSuffix(key, "}")
	}
	return strings.TrimPrefix(name, ReceiptPrefix+":")
}
