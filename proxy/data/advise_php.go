package data

import (
	"fmt"
	"strings"
)

// advisedCode makes phpredis throw when the proxy has no quorum.
const advisedCode = "--noquorum-code unavailable"

// writePHP explains --noquorum-code and its price.
func (r *report) writePHP(w *strings.Builder) {
	if r.PHP {
		fmt.Fprintf(w, "\nKeys of a PHP application were seen. The proxies therefore need %s.\n", advisedCode)
	} else {
		fmt.Fprintf(w, "\nAdd %s if a client uses phpredis.\n", advisedCode)
	}
	fmt.Fprint(w, "Without that flag, phpredis hides a missing quorum. With it, no client gets the code NOQUORUM; see \"PHP\" in docs/clients.md.\n")
}
