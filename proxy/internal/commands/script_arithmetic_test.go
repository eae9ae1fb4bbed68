package commands

import "testing"

// The expected values are those of Redis on x86-64 Linux. The proxy computes them on every processor.
func TestScriptArithmeticIsPortable(t *testing.T) {
	for _, test := range []struct{ expression, want string }{
		{"0/0", "-nan"},
		{"-(0/0)", "nan"},
		{"-(0/0) + 1", "nan"},
		{"1 * (0/0)", "-nan"},
		{"1/0 - 1/0", "-nan"},
		{"5 % 0", "-nan"},
		{"math.sqrt(-1)", "-nan"},
		{"math.abs(0/0)", "nan"},
		{"math.fmod(1, 0)", "-nan"},
		{"(-8)^(1/3)", "-nan"},
		{"5.3 % 0.1", "0.09999999999999964"},
		{"1.1^50", "117.39085287969579"},
		{"math.pow(0.5, 1.7)", "0.3077861033362291"},
	} {
		script := "return redis.call('echo', " + test.expression + ")"
		if got := free().run(t, testEnv(), 2, "EVAL", script, "0"); got != bulkOf(test.want) {
			t.Errorf("%s: got %q, want %q", test.expression, got, test.want)
		}
	}
}
