// Package clientlist reads replies to CLIENT LIST.
package clientlist

import "strings"

// Field returns a field of one line, or "".
func Field(line, name string) string {
	for field := range strings.FieldsSeq(line) {
		if key, value, _ := strings.Cut(field, "="); key == name {
			return value
		}
	}
	return ""
}
