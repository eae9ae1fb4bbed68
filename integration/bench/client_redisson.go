package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

const javaClients = "clients/java"

// buildRedisson builds the program that uses Redisson. Its error says what is missing.
func buildRedisson() error {
	cmd := exec.Command("./run.sh")
	cmd.Dir, cmd.Env = javaClients, append(os.Environ(), "INSTALL_ONLY=1")
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s (%w)", strings.TrimSpace(string(text)), err)
	}
	return nil
}

// fairLockEntry measures callers of Redisson's fair lock, which are threads of one program.
func fairLockEntry(where, addr string) func(callers int) entry {
	return func(callers int) entry {
		return entry{"Redisson's fair lock, " + where, func(length time.Duration) (s sample, err error) {
			args := []string{"-cp", javaClients + "/plain/target/classes:" + javaClients + "/plain/target/lib/*", "locks.plain.InTurn", addr, strconv.Itoa(callers)}
			for _, d := range []time.Duration{turnHold, length / 3, length} { // Java takes long to warm up
				args = append(args, strconv.FormatInt(d.Milliseconds(), 10))
			}
			ctx, cancel := context.WithTimeout(context.Background(), 10*length+time.Duration(callers)*200*time.Millisecond) // the queue drains twice
			defer cancel()
			text, err := exec.CommandContext(ctx, "java", args...).Output()
			if err != nil {
				return s, fmt.Errorf("callers of Redisson: %w", err)
			}
			var o outcome
			for word := range strings.FieldsSeq(string(text)) {
				wait, err := time.ParseDuration(word + "us")
				if err != nil {
					return s, fmt.Errorf("callers of Redisson: %w", err)
				}
				o.latencies = append(o.latencies, wait)
			}
			last := len(o.latencies) - 1
			o.longest, o.latencies = o.latencies[last], o.latencies[:last]
			return newTurns(o, length), nil
		}}
	}
}
