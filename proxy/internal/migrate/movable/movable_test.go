package movable

import (
	"fmt"
	"testing"

	"redlock-proxy/internal/dial"
)

// add adds a string of some size, and returns the reason why it cannot be carried.
func add(t *testing.T, s *Survey, db int, name string, size int) string {
	t.Helper()
	reply, _ := dial.Cut(fmt.Sprintf("*2\r\n:%d\r\n:1\r\n", size))
	key, err := s.Add(db, name, reply)
	if err != nil {
		t.Fatal(err)
	}
	return key.Reason
}

func TestSurveyKeepsNothingForOrdinaryLocks(t *testing.T) {
	var s Survey
	for i := range 1000 {
		add(t, &s, 0, fmt.Sprintf("lock:%03d", i), 100)
	}
	if entries := len(s.sizes) + len(s.counted); entries != 0 || s.Groups != 1000 || s.GroupNameBytes != 8000 {
		t.Errorf("got %d entries, %d groups and %d bytes of names, want 0, 1000 and 8000", entries, s.Groups, s.GroupNameBytes)
	}
}

func TestSurveyAddsUpTheKeysOfAGroup(t *testing.T) {
	const overHalf = maxArriving/2 + 1
	for name, tt := range map[string]struct {
		first, second string
		secondDB      int
		tooLarge      bool
	}{
		"one hash tag":           {"{a}:1", "{a}:2", 0, true},
		"a key and its tag":      {"a", "{a}:2", 0, true},
		"a tag and its key":      {"{a}:1", "a", 0, true},
		"two hash tags":          {"{a}:1", "{b}:1", 0, false},
		"two databases":          {"{a}:1", "{a}:2", 1, false},
		"SCAN repeats a key":     {"a", "a", 0, false},
		"SCAN repeats a tag too": {"{a}:1", "{a}:1", 0, false},
	} {
		var s Survey
		if reason := add(t, &s, 0, tt.first, overHalf); reason != "" {
			t.Errorf("%s: the first key %s", name, reason)
		}
		if reason := add(t, &s, tt.secondDB, tt.second, overHalf); (reason != "") != tt.tooLarge {
			t.Errorf("%s: got reason %q, want too large = %v", name, reason, tt.tooLarge)
		}
	}
}
