package commands

import (
	"reflect"
	"testing"
)

// typedScripts says which scripts are known to need the register without a run.
var typedScripts = map[string]bool{
	`if redis.call('exists',KEYS[1])==0 or redis.call('hexists',KEYS[1],ARGV[2])==1 then return redis.call('hincrby',KEYS[1],ARGV[2],1) end`: true,
	`local done=redis.call('get',KEYS[3]) if done~=false then return tonumber(done) end return redis.call('HEXISTS',KEYS[1],ARGV[3])`:        true,

	`return redis.call('hget',KEYS[2])`: true,

	`if ARGV[1]=='hash' then return redis.call('hset',KEYS[1],'f',1) end return redis.call('del',KEYS[1])`: false,
	`if redis.call('exists',KEYS[1])==1 then return redis.call('hlen',KEYS[1]) end return 0`:               false,

	`return redis.call('hset',KEYS[1],'f',nil)`: false,
	`return redis.call('hlen',ARGV[1])`:         false,
	`return redis.call('get',KEYS[1])`:          false,
}

func TestTypedCallIsWhatARunFinds(t *testing.T) {
	for text, want := range typedScripts {
		s, err := NewScripts().compile([]byte(text))
		if err != nil || (s.typed != nil) != want {
			t.Fatalf("%s: known to need the register: %v, want %v (%v)", text, !want, want, err)
		}
		slow := &script{main: s.main, machines: s.machines}
		for _, call := range templateCalls() {
			var got, ran plan
			gotText := s.plan(&got, words(call.keys), words(call.args), 0, call.readOnly, call.env)
			ranText := slow.plan(&ran, words(call.keys), words(call.args), 0, call.readOnly, call.env)
			if gotText != ranText || !reflect.DeepEqual(got.typed, ran.typed) {
				t.Fatalf("%s with %.80q, %.80q: got %q and keys %q, a run gives %q and %q",
					text, call.keys, call.args, gotText, got.typed, ranText, ran.typed)
			}
		}
	}
}
