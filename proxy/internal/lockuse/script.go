package lockuse

import (
	"fmt"

	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/proxy/internal/scriptkeys"
)

// script is what the text of a script shows.
type script struct {
	scriptkeys.Script

	routedByKeys bool   // it is so long that the proxy chooses its side by KEYS alone
	unserved     string // why the masters refuse every call
}

func analyze(text []byte, keysOf scriptkeys.KeysOf) *script {
	s := &script{Script: scriptkeys.AnalyzeRunnable(text, keysOf), routedByKeys: len(text) > scriptkeys.MaxText}
	s.Literals = nil
	switch {
	case len(text) > lua.MaxScript:
		s.unserved = fmt.Sprintf("the masters do not support scripts of more than %d KiB", lua.MaxScript>>10)
	case commands.NewScripts().Refuses(text):
		s.unserved = "the masters cannot run one of its scripts"
	}
	return s
}

// noteRefusals adds the reasons for which the masters could refuse a call, whichever branch runs.
func (u *unit) noteRefusals(s *script, declared, argv [][]byte) {
	u.unserved = least(u.unserved, s.unserved)
	u.listing.AddScript(&s.Script, declared, argv)
}
