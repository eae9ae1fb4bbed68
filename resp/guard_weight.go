package resp

// weightStep is how exact weights are: clients that send a command and wait for
// the reply change nothing.
const weightStep = smallRead + 1

// parsingCost is about how many bytes the parser needs for an argument. They are counted as the
// command arrives, so that many long commands are not parsed at once.
const parsingCost = 64

// Held returns about how many bytes the guard has read and not handed out, in
// the size of their buffer. It may be called at any time.
func (g *Guard) Held() int { return int(g.told.Load()) }

// weigh tells [Limits.Held] of the buffer if its size has changed much.
func (g *Guard) weigh() {
	held := g.policy.held
	if held == nil {
		return
	}
	args := min(g.frame.total, len(g.unread.bytes())/len("$0\r\n\r\n"))
	now, told := int64(max(cap(g.unread.data), g.reserved)+len(g.ahead)*bigRead+args*parsingCost), g.told.Load()
	if now-told < weightStep && (now > 0 || told == 0) && told-now < weightStep {
		return
	}
	g.told.Store(now)
	held(int(now - told))
}
