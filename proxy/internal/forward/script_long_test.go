package forward

import (
	"fmt"
	"strings"
	"testing"
)

// An application can generate a new long script for each call to the data backend.
func TestLearningALongScriptDoesNotParseIt(t *testing.T) {
	body := strings.Repeat("redis.call('hset', KEYS[1], 'field', 1) ", 1000)
	cfg, calls := new(Config), 0
	allocations := testing.AllocsPerRun(5, func() {
		calls++
		if s := cfg.learnScript(fmt.Append(nil, body, "return ", calls), &cfg.scripts.evaluated); s.source == nil {
			t.Error("the script's text was not kept")
		}
	})
	if allocations > 100 {
		t.Errorf("learning a script took %v allocations", allocations)
	}
}
