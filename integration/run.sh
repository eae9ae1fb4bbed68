#!/usr/bin/env bash
# Runs the gate, the long tier or single steps, and prints each step's result and time.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=.ci/tools.sh
. .ci/tools.sh
# shellcheck source=.ci/runner.sh
. .ci/runner.sh
# shellcheck source=.ci/gate.sh
. .ci/gate.sh
# shellcheck source=.ci/long.sh
. .ci/long.sh

# A step belongs to the tier whose file defines it.
describe() { sed -nE 's/^step_([a-z0-9_]+)\(\) \{( # )?/  \1\t/p' ".ci/$1.sh" | expand -t 19; }
steps_of() { describe "$1" | awk '{print $1}'; }
is_long() { grep -qx -e "$1" <<<"$(steps_of long)"; }

usage() {
	cat <<EOF
usage: integration/run.sh [OPTION...] [STEP...]

  --long            run the long tier instead of the gate; implies --keep-going
  --seed N          seed of the long tier's searches (default: derived from the commit)
  --install         install missing programs (as root on Debian, with micromamba)
  -k, --keep-going  run the remaining steps after a failure

With CI=1, --install is implied and a test that lacks a program fails.
The step "tools" only finds or installs the programs.

Steps of the gate:
$(describe gate)

Steps of the long tier:
$(describe long)
EOF
}

reject() {
	echo "$1; see integration/run.sh --help" >&2
	exit 2
}

replay() {
	local options=
	[ "$tier" = gate ] || options="--long --seed $seed "
	echo "${CI:+CI=1 }integration/run.sh $options$1"
}

# All steps build with the same flags, so that they share compiled packages.
# -count=1: the test cache does not know about the servers and binaries that tests run.
GOFLAGS="$(go env GOFLAGS) -trimpath -count=1"
export GOFLAGS CGO_ENABLED=0
unset TEST_SEED # only the long tier varies it

in_both_modules() {
	local status=0
	"$@" || status=1
	(cd integration && "$@") || status=1
	return "$status"
}

# Builds the binary under test, once per run, and changes to the integration module.
# The long tier builds it as a release is built. The gate cannot afford that, because a profile
# makes every package compile again. Its build asserts the invariants instead.
enter_integration() {
	local flags=(-pgo=off -tags invariants)
	[ "$tier" = gate ] || flags=(-pgo=release.pgo)
	if [ -z "${TEST_PROXY_BINARY:-}" ]; then
		export TEST_PROXY_BINARY=$work/redlock-proxy
		[ -e "$TEST_PROXY_BINARY" ] || go build "${flags[@]}" -o "$TEST_PROXY_BINARY" .
	fi
	cd integration
}

# integration_tests STEP JOBS [TEST FLAG...]
integration_tests() {
	enter_integration
	../.ci/integration-tests "$@"
}

step_tools() { require_tools "$tier" "$install"; }

tier=gate seed='' install=${CI:-} steps=()
while [ $# -gt 0 ]; do
	case $1 in
	--long) tier=long keep_going=1 ;;
	--seed)
		[[ ${2:-} =~ ^[1-9][0-9]{0,14}$ ]] || reject "--seed needs a positive integer of up to 15 digits"
		seed=$2
		shift
		;;
	-install | --install) install=1 ;;
	-k | --keep-going) keep_going=1 ;;
	-h | --help)
		usage
		exit
		;;
	*)
		declare -F "step_$1" >/dev/null || reject "unknown step or option: $1"
		if is_long "$1"; then tier=long; fi
		steps+=("$1")
		;;
	esac
	shift
done
if [ ${#steps[@]} -eq 0 ]; then
	mapfile -t steps < <(echo tools && steps_of "$tier")
elif [[ $install && ${steps[0]} != tools ]]; then
	steps=(tools "${steps[@]}")
fi
if [ "$tier" = long ]; then
	seed=${seed:-$((16#$(git rev-parse HEAD | cut -c 1-7) + 1))}
	echo "seed $seed"
fi

for name in "${steps[@]}"; do
	if is_long "$name"; then
		with_release_go run_step "$name"
	else
		run_step "$name"
	fi
done
