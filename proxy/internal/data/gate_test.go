package data

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestGateLearnsWhenTheServerCameBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Redis{}
		want := func(when string, at time.Time) {
			t.Helper()
			r.GateConnections(func(_ context.Context, regained time.Time) error {
				if !regained.Equal(at) {
					t.Errorf("%s: got %v, want %v", when, regained, at)
				}
				return nil
			})
			_ = r.passGate(t.Context())
		}
		r.tried(nil)
		r.noteContact()
		time.Sleep(probeInterval)
		want("after the start", time.Time{})

		r.tried(errors.New("connection refused"))
		time.Sleep(time.Second)
		r.tried(nil)
		r.noteContact()
		back := time.Now()
		time.Sleep(probeInterval)
		want("after an outage", back)

		time.Sleep(time.Hour)
		want("after a pause that the monitor has not noticed", time.Now())
		r.noteContact()
		back = time.Now()
		time.Sleep(probeInterval)
		want("after the next probe", back)
	})
}
