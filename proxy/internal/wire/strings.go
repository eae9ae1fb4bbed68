package wire

import "redlock-proxy/internal/dial"

// AppendList appends an array of bulk strings, which is also the encoding of a command.
func AppendList[T string | []byte](dst []byte, items ...T) []byte {
	return AppendStrings(dial.AppendHead(dst, '*', len(items)), items...)
}

// AppendStrings appends each item as a bulk string.
func AppendStrings[T string | []byte](dst []byte, items ...T) []byte {
	for _, item := range items {
		dst = append(dial.AppendHead(dst, '$', len(item)), item...)
		dst = append(dst, "\r\n"...)
	}
	return dst
}
