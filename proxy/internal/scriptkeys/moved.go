// Package scriptkeys forwards to internal/scriptkeys, until package forward imports that directly.
package scriptkeys

import "redlock-proxy/internal/scriptkeys"

// The constants of package scriptkeys.
const Unknown, MaxText = scriptkeys.Unknown, scriptkeys.MaxText

// Script is [scriptkeys.Script].
type Script = scriptkeys.Script

// Analyze is [scriptkeys.Analyze].
func Analyze(text []byte, keysOf scriptkeys.KeysOf) Script { return scriptkeys.Analyze(text, keysOf) }
