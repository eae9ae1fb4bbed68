# shellcheck shell=bash
# Runs steps and reports their results and times. Step NAME is the function
# step_NAME. It runs in a subshell and stops at its first failing command.
# The caller defines replay NAME, which prints the command that repeats a step.

# A step exits with this status when it cannot run for a reason outside the project.
readonly not_run=77

keep_going=
work=$(mktemp -d)
started=()

trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

strictly() (
	set -e
	"$@" 2>&1
)

# measure NAME runs a step and records its status and times. Never call it in a
# condition: Bash would ignore `set -e` inside the step.
measure() {
	local - TIMEFORMAT='%0R %0U %0S'
	set +e
	(time strictly "step_$1") 2>"$work/$1.time"
	echo $? >"$work/$1.status"
}

result() {
	case $(cat "$work/$1.status" 2>/dev/null) in
	0) echo passed ;;
	"$not_run") echo "NOT RUN" ;;
	'') echo stopped ;;
	*) echo FAILED ;;
	esac
}

heading() { printf '\n== %s (after %d s)\n' "$*" "$SECONDS"; }

run_step() {
	heading "$1"
	started+=("$1")
	measure "$1" | tee "$work/$1.log"
	if [ "$(result "$1")" = FAILED ]; then
		heading "$1 FAILED"
		[ -n "$keep_going" ] || exit 1
	fi
}

# cause NAME prints the start of the first failure in a step's output, or else its end.
cause() {
	grep -E -m 1 -A 11 '^[[:space:]]*--- FAIL|^(panic|fatal error|SIG[A-Z]+):|^WARNING: DATA RACE|^[0-9]+ problems:' "$work/$1.log" ||
		tail -n 12 "$work/$1.log"
}

# summary prints one row per step, then why steps failed, for those who see only the end
# of the output. It fails if a step failed or was stopped.
summary() {
	local name wall user system failed=() skipped=()
	heading summary
	printf '%-15s %-8s %7s %7s\n' step result 'wall s' 'CPU s'
	for name in "${started[@]}"; do
		read -r wall user system < <(grep -sE '^[0-9 ]+$' "$work/$name.time" || echo 0 0 0)
		printf '%-15s %-8s %7d %7d\n' "$name" "$(result "$name")" "$wall" $((user + system))
		case $(result "$name") in
		FAILED | stopped) failed+=("$name") ;;
		"NOT RUN") skipped+=("$name") ;;
		esac
	done
	if [ ${#failed[@]} -gt 0 ]; then
		for name in "${failed[@]}"; do
			[ "$(result "$name")" != FAILED ] || cause "$name" | cut -c 1-600 | sed "s/^/$name: /"
			sed -nE "s/.*\b(replay: )/$name: \1/p" "$work/$name.log" | sort -u
			echo "$name: replay the step: $(replay "$name")"
		done
		echo "FAILED: ${failed[*]}"
		return 1
	fi
	echo "passed${skipped[*]:+, but NOT RUN: ${skipped[*]}}"
}

finish() {
	local status=$?
	[ ${#started[@]} -eq 0 ] || summary || status=1
	rm -rf "$work"
	exit "$status"
}
