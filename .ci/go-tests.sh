# shellcheck shell=bash
# Functions that select and run the root module's tests, for the gate and the long tier.

# tests_in FILE... prints a pattern for the tests that some files define.
tests_in() { sed -nE 's/^func (Test\w+)\(.*/^\1$/p' "$@" | paste -s -d '|'; }

# simulate FLAG... runs the engine's simulation on all cores.
simulate() { go test -vet=off -timeout 60m ./redlock/masters -sim.all -sim.parallel="$(nproc)" "$@"; }

# with_server PROGRAM COMMAND... runs a command for which redis-server is PROGRAM.
with_server() (
	directory=$(mktemp -d)
	trap 'rm -rf "$directory"' EXIT
	ln -s "$(realpath "$1")" "$directory/redis-server"
	"$directory/redis-server" --version || exit # a broken link would select the next server on PATH
	PATH=$directory:$PATH "${@:2}"
)

# without_server COMMAND... runs a command that finds every program on PATH except those of Redis.
without_server() (
	directory=$(mktemp -d)
	trap 'rm -rf "$directory"' EXIT
	IFS=: read -ra entries <<<"$PATH"
	for entry in "${entries[@]}"; do
		for program in "$entry"/*; do
			[[ ! -x $program || ${program##*/} == redis-* || -e $directory/${program##*/} ]] || echo "$program"
		done | xargs -r -d '\n' ln -s -t "$directory"
	done
	PATH=$directory "$@"
)
