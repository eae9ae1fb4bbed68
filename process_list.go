package main

import (
	"os"
	"strings"
	"unsafe"

	"redlock-proxy/conf"
)

// hidePasswords overwrites the passwords in the process list, which every user of the machine can read.
// On Unix, the strings of os.Args point into the memory that the list shows, so os.Args gets copies.
func hidePasswords() {
	listed := os.Args
	os.Args = make([]string, len(listed))
	for i, masked := range conf.MaskPasswords(listed) {
		os.Args[i] = strings.Clone(listed[i])
		if masked != listed[i] {
			copy(unsafe.Slice(unsafe.StringData(listed[i]), len(listed[i])), masked)
		}
	}
}
