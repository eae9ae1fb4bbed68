package conf

import (
	"regexp"
	"slices"
	"strings"
)

// urlSecret matches the user part of a URL, or the value of a parameter that may be a password.
// The URL may be in a JSON array, with escaped slashes.
var urlSecret = regexp.MustCompile(`:\\?/\\?/([^/]*)@|[?&][^?&=]*(?i:pass|auth)[^?&=]*=([^&#]*)`)

// MaskPasswords returns the arguments of the proxy or of "run" with an asterisk for each byte of a
// password. They stay valid, because the image's health check reads them from the process list.
func MaskPasswords(args []string) []string {
	p := parser{options: slices.Concat(options(&parser{}), runOptions(&runParser{}))}
	masked := slices.Clone(args)
	for i, arg := range masked {
		name, value := cutFlag(arg)
		switch o := p.option(name); {
		case o == nil || !o.secret:
			masked[i] = maskURLs(arg)
		case value != nil:
			masked[i] = strings.TrimSuffix(arg, value[0]) + asterisks(value[0])
		case i+1 < len(args):
			masked[i+1] = asterisks(args[i+1])
		}
	}
	return masked
}

func maskURLs(arg string) string {
	text := arg
	if _, value := cutFlag(arg); value != nil {
		text = value[0]
	}
	text = unquote(text) // a closing quote is not part of the last parameter
	masked := []byte(text)
	for _, m := range urlSecret.FindAllStringSubmatchIndex(text, -1) {
		from, to := max(m[2], m[4]), max(m[3], m[5]) // the other group is -1
		copy(masked[from:], asterisks(text[from:to]))
	}
	return strings.Replace(arg, text, string(masked), 1)
}

func asterisks(s string) string { return strings.Repeat("*", len(s)) }

// isMasked reports whether a password comes from [MaskPasswords].
func isMasked(password string) bool { return password == asterisks(password) }
