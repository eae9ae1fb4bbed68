package commands

import (
	"bytes"
	"testing"
	"testing/synctest"
)

func TestOnlyLargeScriptsWaitForOtherLargeRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := testEnv()
		runs := env.Scripts.largeRuns
		start := func(size string) <-chan *Command {
			parsed := make(chan *Command, 1)
			go func() {
				var c Command
				args := bytes.Split([]byte("EVAL|redis.call('exists',KEYS[1]) return #string.rep('x',"+size+")|1|k"), []byte("|"))
				if errText := env.Parse(&c, args, 0); errText != "" {
					t.Error(errText)
				}
				parsed <- &c
			}()
			synctest.Wait()
			return parsed
		}
		for range cap(runs) {
			runs <- struct{}{}
		}
		large, small := start("100000"), start("1000")
		if (<-small).RanLarge() {
			t.Error("a small script counts as large")
		}
		if len(large) > 0 {
			t.Fatal("a large script has run although every CPU has one")
		}
		<-runs
		if !(<-large).RanLarge() {
			t.Error("a large script counts as small")
		}
		if got, want := len(runs), cap(runs)-1; got != want {
			t.Errorf("got %d large runs afterwards, want %d", got, want)
		}
	})
}
