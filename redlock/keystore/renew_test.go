package keystore

import (
	"testing"
	"time"

	"redlock-proxy/redlock/register"
)

func TestRenewalsDoNotAccumulateAllowances(t *testing.T) {
	const ttl, allowance = 30_000, 800
	key, value := []byte("g"), runTasks([]any{commandTask("SET g token PX 30000", false)}, nil)[0].Value
	renew := step(func(g *group) register.Result { return g.restart([][]byte{key}, []int64{ttl}, allowance) })
	for i := range 5 {
		r := offline.runSteps([]any{renew}, value, time.Second, &register.View{Group: key})[0]
		value = r.Value
		stored, err := Inspect(value, 0, offline.q.Grace)
		if err != nil {
			t.Fatal(err)
		}
		if _, left := stored.Keys.Lifetime(key); left != ttl+allowance || r.Allowance != allowance {
			t.Fatalf("renewal %d: %d ms left with allowance %d, want %d and %d", i+1, left, r.Allowance, ttl+allowance, allowance)
		}
	}
}
