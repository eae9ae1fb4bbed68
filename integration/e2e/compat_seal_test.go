package e2e

import (
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The tests in this file interrupt a membership change in a state that release 0.6.0 introduced,
// and let another version finish it.

func TestUpgradeAndRollbackKeepSeals(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepSeals)
}

// keepSeals takes one of four masters out while another fails. The writer dies before it can mark
// the change as decided, so only the leaver's seal tells the reader that the change is in force.
func keepSeals(t *testing.T, writer, reader string) {
	for command, from := range map[string]string{"REMOVE": `"from":[1,2,3]`, "REPLACE": `"from":[1,2,3,0]`} {
		t.Run(command, func(t *testing.T) {
			m := changeSite(t, 4)
			failed, stayers, leaver, joiner := m[1], masters{m[0], m[2]}, m[3], m[4]
			addrs, decision := m.addrs(), &breaker{trigger: from + `,"decided":true`}
			addrs[0], addrs[2] = decision.listen(t, addrs[0]), decision.listen(t, addrs[2])
			addrs[1] = (&breaker{trigger: from}).listen(t, addrs[1])
			p := startBeforeChange(t, writer, addrs)
			if command == "REMOVE" {
				beginChange(t, p, command, leaver.Addr())
			} else {
				beginChange(t, p, command, leaver.Addr(), joiner.Addr())
			}
			decision.wait(t)
			p.Kill()
			waitRecords(t, masters{leaver}, `"change":"left-`)
			waitRecords(t, masters{failed}, `"epoch":0`)
			waitRecords(t, stayers, from+`,"place"`) // without "decided"
			failed.Kill()

			p = startProgram(t, reader, m.addrs())
			waitRecords(t, stayers, from+`,"decided":true`)
			awaitReplyParts(t, p, "REDLOCK STATUS", "no member")
			leaver.Kill()
			wantLockKept(t, p)
		})
	}
}

func TestUpgradeAndRollbackFinishReplacements(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, finishReplacement)
}

// finishReplacement kills the writer while the joiner is a fourth member. Only the name of the
// change tells the reader to remove the leaver.
func finishReplacement(t *testing.T, writer, reader string) {
	m := changeSite(t, 3)
	leaver, joiner := m[0], m[3]
	addrs, network := m.addrs(), &breaker{trigger: ":restoring:"}
	relays, through := relayed(t, masters{joiner})
	addrs[3] = through[0]
	relays[0].Retarget(network.listen(t, joiner.Addr()))
	p := startBeforeChange(t, writer, addrs)
	awaitListeners(t, m[:3], 1)
	beginChange(t, p, "REPLACE", leaver.Addr(), addrs[3])
	network.wait(t)
	p.Kill()
	waitRecords(t, m[:3], `-replacing","before":3`)

	relays[0].Retarget(joiner.Addr())
	p = startProgram(t, reader, addrs)
	awaitReplyParts(t, p, "REDLOCK STATUS", "3 of 3 masters vote", "no member")
	if record := do(t, joiner.Addr(), "GET", membershipRecordKey); strings.Contains(record, `\"`+leaver.Addr()+`\"`) {
		t.Errorf("the record still lists the leaver %s: %s", leaver.Addr(), record)
	}
	leaver.Kill()
	m[1].Kill() // the quorum now needs the joiner
	wantLockKept(t, p)
}
