package lockrun

import "regexp"

var runnerToken = regexp.MustCompile(`^(run:([\w.-]{0,255}):(\d{1,10})) \w+$`)

// Runner returns "run:HOST:PID" for a token of the run command, and "" for any other.
func Runner(token []byte) string {
	if m := runnerToken.FindSubmatch(token); m != nil {
		return string(m[1])
	}
	return ""
}
