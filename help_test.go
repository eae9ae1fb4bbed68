package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const screenRows, screenColumns = 24, 80

func outputOf(t *testing.T, args string) string {
	t.Helper()
	out, err := command(t.Context(), strings.Fields(args)...).Output()
	if err != nil {
		t.Fatalf("%s: %v", args, err)
	}
	return string(out)
}

func submatches(pattern, text string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}

func TestHelpBeginsWithSubcommandsAndProductionFlags(t *testing.T) {
	flags := []string{"--masters", "--masters-password-file", "--listen", "--requirepass-file", "--op-timeout", "--drain-time", "--metrics-addr"}
	lines := strings.Split(outputOf(t, "--help"), "\n")[:screenRows]
	words := strings.Fields(strings.Join(lines, " "))
	for _, want := range append(flags, "--print-config", "--ok-to-stop", "redis-server", "healthcheck", "run", "advise") {
		if !slices.Contains(words, want) {
			t.Errorf("the first screen lacks %s", want)
		}
	}
	for _, line := range lines {
		if len(line) > screenColumns {
			t.Errorf("long line: %s", line)
		}
	}
}

func TestSubcommandHelpListsOnlyItsFlags(t *testing.T) {
	for name, want := range map[string]string{
		"healthcheck": "address ok-to-stop ok-to-stop-proxy ok-to-stop-timeout user requirepass requirepass-file",
		"advise": "advise-window data-password data-password-file data-tls-ca-cert-file data-tls-skip-verify " +
			"masters-tls-cert-file masters-tls-key-file",
	} {
		help := outputOf(t, name+" --help")
		if got := strings.Join(submatches(`(?m)^ {6}--(\S+)`, help), " "); got != want {
			t.Errorf("%s lists %s, want %s", name, got, want)
		}
		if rows := strings.Count(help, "\n"); rows > screenRows {
			t.Errorf("the help of %s has %d lines", name, rows)
		}
	}
}

func TestHelpFindsItsSubcommand(t *testing.T) {
	for want, spellings := range map[string][]string{
		"Usage: redlock-proxy healthcheck ": {
			"healthcheck -h", "-h healthcheck", "help healthcheck", "--listen :1 healthcheck --help",
			"--ok-to-stop healthcheck -h", "redis-server --port 1 healthcheck --help", "healthcheck --nonsense --help",
		},
		"Usage: redlock-proxy advise ": {"help advise", "advise 127.0.0.1:1 --help"},
		"Usage: redlock-proxy run ":    {"run --help", "run -h", "help run"},
		"redlock-proxy gives ":         {"help", "-h", "help nonsense", "redis-server --help", "--quorum-name advise --help"},
	} {
		for _, args := range spellings {
			if got := outputOf(t, args); !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %.40q, want %q", args, got, want)
			}
		}
	}
}

func TestRedisCLIHelpIsNoError(t *testing.T) {
	cmd := command(t.Context(), "--help")
	cmd.Args[0] = "redis-cli"
	if out, err := cmd.Output(); err != nil || !strings.Contains(string(out), "--cacert") {
		t.Errorf("got %q and %v, want the flags", out, err)
	}
}
