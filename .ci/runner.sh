# shellcheck shell=bash
# Runs steps and reports their results and times. Step NAME is the function
# step_NAME. It runs in a subshell and stops at its first failing command.

# A step exits with this status when it cannot run for a reason outside the project.
readonly not_run=77

keep_going=
work=$(mktemp -d)
started=()
declare -A background=() # step name -> process group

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

stop_if_failed() {
	if [ "$(result "$1")" = FAILED ]; then
		heading "$1 FAILED"
		[ -n "$keep_going" ] || exit 1
	fi
}

run_step() {
	heading "$1"
	started+=("$1")
	measure "$1" | tee "$work/$1.log"
	stop_if_failed "$1"
}

# start_step NAME runs a step in the background, on CPU time that no other step wants.
start_step() {
	heading "$1 starts in the background"
	started+=("$1")
	set -m # its own process group, so that finish can stop its children
	(
		set +m
		self=$BASHPID
		chrt --idle --pid 0 "$self" 2>/dev/null || renice -n 19 -p "$self" >/dev/null
		measure "$1"
	) </dev/null >"$work/$1.log" 2>&1 &
	set +m
	background[$1]=$!
}

# await_step NAME waits for a step that is in the background and prints its output.
await_step() {
	[ -n "${background[$1]:-}" ] || return 0
	heading "$1"
	wait "${background[$1]}" || echo 1 >"$work/$1.status"
	unset "background[$1]"
	cat "$work/$1.log"
	stop_if_failed "$1"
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
	printf '%-12s %-8s %7s %7s\n' step result 'wall s' 'CPU s'
	for name in "${started[@]}"; do
		read -r wall user system < <(grep -sE '^[0-9 ]+$' "$work/$name.time" || echo 0 0 0)
		printf '%-12s %-8s %7d %7d\n' "$name" "$(result "$name")" "$wall" $((user + system))
		case $(result "$name") in
		FAILED | stopped) failed+=("$name") ;;
		"NOT RUN") skipped+=("$name") ;;
		esac
	done
	if [ ${#failed[@]} -gt 0 ]; then
		for name in "${failed[@]}"; do
			[ "$(result "$name")" != FAILED ] || cause "$name" | cut -c 1-600 | sed "s/^/$name: /"
		done
		echo "FAILED; rerun with: ${CI:+CI=1 }integration/run.sh ${failed[*]}"
		return 1
	fi
	echo "passed${skipped[*]:+, but NOT RUN: ${skipped[*]}}"
}

finish() {
	local status=$? group
	for group in "${background[@]}"; do
		kill -- "-$group" 2>/dev/null || true
	done
	wait
	[ ${#started[@]} -eq 0 ] || summary || status=1
	rm -rf "$work"
	exit "$status"
}
