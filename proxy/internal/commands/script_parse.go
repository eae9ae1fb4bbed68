package commands

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
)

// parseScript turns a text into a script. An error is the text of a reply: one
// that Redis gives too, if the text is no Lua. A text that only we cannot run
// becomes a script that says so when it is run.
func parseScript(text []byte) (*script, error) {
	s := &script{}
	body, err := s.shebang(text)
	if err != nil {
		return nil, err
	}
	s.main, err = lua.Compile(body, scriptGlobals)
	switch outside, refused := errors.AsType[*fault.Error](err); {
	case refused:
		s.refused = fault.New(outside.Cause, refusedText(outside.Text))
	case err != nil:
		return nil, fmt.Errorf("ERR Error compiling script (new function): %w", err)
	default:
		s.template, s.typed, s.derived = templateOf(s.main), typedCallOf(s.main), derivedKeysOf(text)
	}
	return s, nil
}

// shebang takes a first line like "#!lua flags=no-writes" off a text, as Redis
// 7 does. The line break stays, so that lines keep their numbers.
func (s *script) shebang(text []byte) ([]byte, error) {
	if !bytes.HasPrefix(text, []byte("#!")) {
		return text, nil
	}
	end := bytes.IndexByte(text, '\n')
	if end < 0 {
		return nil, errors.New("ERR Invalid script shebang")
	}
	words := strings.Fields(string(text[:end]))
	if words[0] != "#!lua" {
		return nil, fmt.Errorf("ERR Unexpected engine in script shebang: %s", words[0])
	}
	for _, word := range words[1:] {
		flags, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return nil, fmt.Errorf("ERR Unknown lua shebang option: %s", word)
		}
		for flag := range strings.SplitSeq(flags, ",") {
			switch flag {
			case "no-writes":
				s.readOnly = true
			case "", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys":
			default:
				return nil, fmt.Errorf("ERR Unexpected flag in script shebang: %s", flag)
			}
		}
	}
	return text[end:], nil
}
