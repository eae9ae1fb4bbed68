package resp

import "testing"

func TestLimitsOfTheFirstReleaseTakeEffect(t *testing.T) {
	p := Limits{MaxArgs: 3, MaxInline: 40, MaxBuffered: 500, UnauthArgs: 2, UnauthBulk: 6}.policy()
	checkFound(t, "*4\r\n", &p.after, 0, incomplete, errArrayLength.above(3, "arguments per command"))
	checkFound(t, "*3\r\n", &p.before, 0, incomplete, errUnauthArrayLength)
	checkFound(t, "*1\r\n$7\r\n", &p.before, 0, incomplete, errUnauthBulkLength)
	checkFound(t, "*3\r\n", &p.after, 0, incomplete, nil)
	checkFound(t, "*2\r\n$6\r\n", &p.before, 0, incomplete, nil)
	if p.after.line != 40 || p.batch != 500 {
		t.Errorf("got line %d and batch %d, want 40 and 500", p.after.line, p.batch)
	}
}
