//go:build linux

package caller

import (
	"strconv"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

const renewalRetry = 500 * time.Millisecond

// lock is one client's use of a job's lock. A method that returns false ends the job, because
// the state of the lock is wrong or unknown.
type lock struct {
	job      *job
	style    style
	proxy    int
	token    string
	commands lockCommands
	hold     *ledger.Hold // nil until the lock is granted
}

func (j *job) newLock(s style, proxy int) *lock {
	token := j.token()
	return &lock{job: j, style: s, proxy: proxy, token: token, commands: s(j.key, token)}
}

// rival returns a new client on the other proxy.
func (l *lock) rival() *lock { return l.job.newLock(l.style, l.proxy+1) }

// anyProxy imitates a pool behind a load balancer.
func (l *lock) anyProxy() int {
	if l.job.chance(30) {
		return l.proxy + 1
	}
	return l.proxy
}

func (l *lock) granted() bool { return l.hold != nil }

// settle takes the reply to the acquire. The ledger reports a second holder.
func (l *lock) settle(op ledger.Op) {
	if op.Reply == l.commands.granted {
		l.hold = l.job.crew.Ledger.Grant(op.Client, l.job.key, l.token, lease, op.Sent, op.Arrived)
	}
}

func (l *lock) acquire() ledger.Op {
	op := l.job.call(l.proxy, l.commands.acquire...)
	l.settle(op)
	return op
}

// takeNew acquires a lock that nobody has used.
func (l *lock) takeNew() bool {
	if op := l.acquire(); !l.granted() && op.Answered() {
		l.job.find(ledger.Wrong, op, "a free lock is denied")
	}
	return l.granted()
}

// takeReleased acquires a lock whose holder has sent the release.
func (l *lock) takeReleased() bool {
	if op := l.acquire(); !l.granted() && op.Reply != ledger.Interrupted {
		l.job.find(ledger.Stuck, op, "the lock is unavailable after its release")
	}
	return l.granted()
}

func (l *lock) deniesRival() bool {
	rival := l.rival()
	return rival.acquire().Reply != ledger.Interrupted && !rival.granted()
}

// renew tries to extend the lock until its lease ends. Each error is a finding of its own.
func (l *lock) renew() bool {
	var op ledger.Op
	for l.hold.Left() > 0 {
		switch op = l.job.call(l.anyProxy(), l.commands.extend...); {
		case op.Reply == ":1":
			l.hold.Extended(lease, op.Sent, op.Arrived)
			return true
		case op.Answered():
			l.job.find(ledger.Lost, op, "the renewal is denied")
			return false
		case op.Failed():
			time.Sleep(renewalRetry)
		}
	}
	if op.Command != "" { // otherwise the job spent the lease waiting for a slow reply
		l.job.find(ledger.Lost, op, "renewals fail until the lease ends")
	}
	return false
}

func (l *lock) release() bool {
	end := l.job.crew.Ledger.Now() + l.hold.Left()
	l.hold.GiveUp()
	op := l.sendRelease()
	if op.Answered() && op.Reply != ":1" && op.Reply != "[:1]" && op.Arrived < end {
		l.job.find(ledger.Lost, op, "the release is denied")
	}
	return op.Reply != ledger.Interrupted
}

// sendRelease returns the command that decided the release.
func (l *lock) sendRelease() ledger.Op {
	j := l.job
	c := j.load.get(l.anyProxy())
	defer j.load.put(c)
	call := func(args ...string) ledger.Op { return j.begin(c, pipeline{args})()[0] }
	if !l.commands.watched {
		return call(l.commands.release...)
	}
	op := call("WATCH", j.key)
	if op.Reply == "+OK" {
		op = call("GET", j.key)
	}
	if op.Reply != strconv.Quote(l.token) {
		call("UNWATCH")
		return op
	}
	return j.begin(c, pipeline{{"MULTI"}, l.commands.release, {"EXEC"}})()[2]
}

// use holds the lock, usually beyond one renewal, and passes it on.
func (l *lock) use() {
	if l.job.chance(67) {
		if l.job.sleep(lease/5, lease/3); !l.renew() {
			return
		}
	}
	l.finish()
}

// finish releases the lock. A rival must be denied before, and get the lock afterwards.
func (l *lock) finish() {
	l.job.sleep(0, 800*time.Millisecond)
	if l.job.chance(50) && !l.deniesRival() || !l.release() {
		return
	}
	time.Sleep(pick(l.job, 0, 0, time.Second))
	if next := l.rival(); next.takeReleased() {
		next.release()
	}
}
