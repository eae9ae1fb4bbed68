// Package redact keeps passwords out of messages.
package redact

import (
	"errors"
	"regexp"
	"strings"
)

// Hidden stands for a secret.
const Hidden = "(hidden)"

// credentials matches a user part, a parameter, a URL with a colon that begins no port, and
// host:port:password, but no IPv6 address in brackets.
var credentials = regexp.MustCompile(`[@=]|%40|://:|://[^\[/,:]*:\d*[^\d/,]|^[^\[:]+:\d+:|:\d+:\w*[g-zG-Z]`)

// Suspect reports whether an address or URL, which may be malformed, could contain a password.
func Suspect(address string) bool { return credentials.MatchString(address) }

// Address returns [Hidden] for a suspect address, and any other unchanged.
func Address(address string) string {
	if Suspect(address) {
		return Hidden
	}
	return address
}

// AuthReply shortens the error reply to AUTH. A server without that command quotes its arguments.
func AuthReply(text string) string {
	text, _, _ = strings.Cut(text, ", with args")
	return text
}

// FlagError replaces an error of package pflag that may quote a password.
func FlagError(err error) error {
	if err == nil {
		return nil
	}
	text, _, _ := strings.Cut(err.Error(), " in -") // what follows an unknown shorthand
	if Suspect(text) {
		text = "a flag is malformed; it is not shown because it may contain a password"
	}
	return errors.New(text)
}
