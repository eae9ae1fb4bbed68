package dial

import (
	"strconv"
	"testing"
)

func TestParseIntMatchesStrconv(t *testing.T) {
	for _, text := range []string{"", "0", "007", "-1", "-12", "+1", "1:", "/", "1 ", "999999999999999999", "9223372036854775807", "9223372036854775808"} {
		want, wantErr := strconv.ParseInt(text, 10, 64)
		if got, err := parseInt(text); got != want || (err == nil) != (wantErr == nil) {
			t.Errorf("%q: got %d, %v; want %d, %v", text, got, err, want, wantErr)
		}
	}
}

// The code must not be NOPERM, which means that the script did not start and may be resent.
func TestACLFailureInAScriptKeepsItsReason(t *testing.T) {
	const reason = "User app has no permissions to run the 'del' command"
	const reply = "ERR ACL failure in script: " + reason + " script: 6147, on @user_script:1."
	if text, code := Sentence(reply), ErrorCode(reply); text != reason || code != "ERR" {
		t.Errorf("got %s %q, want ERR %q", code, text, reason)
	}
}

// A master's error reaches the metrics, /readyz and other clients.
func TestSentenceOmitsQuotedArguments(t *testing.T) {
	if got, want := Sentence("ERR unknown command 'SET', with args beginning with: 'key: -OOM x' 'token' "), "unknown command 'SET'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
