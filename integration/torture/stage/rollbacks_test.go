//go:build linux

package stage

import "testing"

func TestOnlyARollbackOfAFrozenCopyIsRecognized(t *testing.T) {
	const (
		freeze  = `[0 lua] "HSET" "k" "copy" "a" "tag" "714" "ends" "9000"`
		removal = `[0 lua] "HDEL" "k" "copy" "tag" "ends"`
		script  = `[0 127.0.0.1:1] "EVALSHA" "sha" `

		alone     = script + `"1" "k" "\x92\xa1a\xa3714" "ids" `
		readAlone = `[0 lua] "MGET" "k" "g:k"`
		batch     = script + `"0" "\x96\xa1x\xa1y\xa1a\xa3712\xa3713\xa3714" "ids" `
		batchKeys = ` "\xa1i\xa1j\xa1k"`
		readBatch = `[0 lua] "MGET" "i" "j" "k" "g:i" "g:j" "g:k"`
	)
	for name, tt := range map[string]struct {
		lines []string
		want  bool
	}{
		"rollback":                  {[]string{freeze, alone + `"1" "only" "9000"`, readAlone, removal}, true},
		"release":                   {[]string{freeze, alone + `"1" "5000" ""`, readAlone, removal}, false},
		"rollback after releases":   {[]string{freeze, batch + `"2" "5000" "" "1" "only" "9000"` + batchKeys, readBatch, removal}, true},
		"release after rollbacks":   {[]string{freeze, batch + `"2" "only" "9000" "1" "5000" ""` + batchKeys, readBatch, removal}, false},
		"rollback of a large value": {[]string{freeze, script + `"1" "k" "kdkk=p-" "a" "714" "9000"`, removal}, true},
		"release of a large value":  {[]string{freeze, script + `"1" "k" "kdkk=-b" "a" "714" "5000"`, removal}, false},
		"rollback without a freeze": {[]string{alone + `"1" "only" "9000"`, readAlone, removal}, false},
		"rollback that missed":      {[]string{freeze, alone + `"1" "only" "8000"`, readAlone}, false},
		"rollback of another grant": {[]string{freeze, script + `"1" "k" "kdkk=p-" "b" "715" "9000"`, removal}, false},
	} {
		m := &monitor{}
		for _, line := range tt.lines {
			m.note("+1700000000.000001 " + line)
		}
		if got := m.rolledBackFrozen("k", "a"); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
