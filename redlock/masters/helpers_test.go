package masters

import "redlock-proxy/redlock/masters/internal/mastertest"

// Short names for the helpers that are shared with the inner packages.

type testClient = mastertest.Client

const (
	oddQuorum  = mastertest.OddQuorum
	hourMillis = mastertest.HourMillis
)

var (
	clientOf     = mastertest.ClientOf
	do           = mastertest.Do
	doAll        = mastertest.DoAll
	dialectOf    = mastertest.DialectOf
	encoderNow   = mastertest.EncoderNow
	exchange     = mastertest.Exchange
	say          = mastertest.Say
	near         = mastertest.Near
	lockSwap     = mastertest.LockSwap
	unlockSwap   = mastertest.UnlockSwap
	extendSwap   = mastertest.ExtendSwap
	twoKeys      = mastertest.TwoKeys
	wholeHours   = mastertest.WholeHours
	plantFreeze  = mastertest.PlantFreeze
	frozenCopy   = mastertest.FrozenCopy
	describeCopy = mastertest.DescribeCopy
)
