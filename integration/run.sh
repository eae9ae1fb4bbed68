#!/usr/bin/env bash
# Runs the project's checks, cheapest first, and prints each step's result and time.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=.ci/tools.sh
. .ci/tools.sh
# shellcheck source=.ci/runner.sh
. .ci/runner.sh

usage() {
	cat <<EOF
usage: integration/run.sh [OPTION...] [STEP...]

  --quick           run only: ${quick_steps[*]}
  --install         install missing programs (as root on Debian, with micromamba)
  -k, --keep-going  run the remaining steps after a failure

With CI=1, --install is implied and a test that lacks a program fails.

Steps (default: all except core, which is part of integration, and those marked "only by name"):
EOF
	sed -nE 's/^step_([a-z]+)\(\) \{ # /  \1\t/p' integration/run.sh | expand -t 16
}

all_steps=(
	tools gofmt vet staticcheck lint apidiff vulncheck
	libraries unit race fuzz attack models torture
	simulation integration clients upstream bench
)
quick_steps=(tools gofmt vet staticcheck unit core)

# Build everything as releases are built, so that all steps share compiled packages.
# -count=1: the test cache does not know about the servers and binaries that tests run.
GOFLAGS="$(go env GOFLAGS) -trimpath -pgo=auto -count=1"
export GOFLAGS CGO_ENABLED=0

# With default.pgo, the main package gets its own copy of every dependency.
without_pgo() { GOFLAGS+=" -pgo=off"; }

in_both_modules() {
	local status=0
	"$@" || status=1
	(cd integration && "$@") || status=1
	return "$status"
}

# Builds the binary under test, once per run, and changes to the integration module.
enter_integration() {
	if [ -z "${TEST_PROXY_BINARY:-}" ]; then
		export TEST_PROXY_BINARY=$work/redlock-proxy
		[ -e "$TEST_PROXY_BINARY" ] || go build -o "$TEST_PROXY_BINARY" .
	fi
	cd integration
}

# All upstream suites except redsync's and python-redis-lock's, which start dozens of servers.
upstream_suites=redis-py,pottery,django-redis,bsm/redislock,redlock,celery-once

step_tools() { # find or install the required programs
	require_tools "$scope" "$install"
}

step_gofmt() { # formatting
	local unformatted
	unformatted=$(gofmt -l .)
	if [ -n "$unformatted" ]; then
		printf 'not formatted:\n%s\n' "$unformatted" >&2
		return 1
	fi
}

step_vet() { # go vet
	without_pgo
	GOOS=darwin go list ./... >/dev/null # checks the package clause of files that Linux excludes
	in_both_modules go vet ./...
}

step_staticcheck() { # staticcheck
	without_pgo
	GOGC=300 in_both_modules go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...
}

step_lint() { # each language's linter, on files added since the baseline release
	GOGC=300 .ci/lint
}

step_apidiff() { # compatibility of the exported Go API with each release
	integration/apidiff.sh
}

step_vulncheck() { # govulncheck
	local module
	without_pgo
	for module in . integration; do
		if ! go -C "$module" run golang.org/x/vuln/cmd/govulncheck@v1.9.0 ${VULNDB:+-db "$VULNDB"} ./... 2>&1 | tee "$work/vulnerabilities"; then
			grep -q 'fetching vulnerabilities' "$work/vulnerabilities" || return 1
			echo "NOT RUN: the vulnerability database is unreachable; set VULNDB=file:///path/to/a/copy"
			return "$not_run"
		fi
	done
}

step_libraries() { # install the client libraries and applications that integration uses
	local app
	cd integration
	go run ./clients/run -install
	go run ./clients/upstream -install -only "$upstream_suites"
	for app in apps/*/; do
		apps/install.sh "$(basename "$app")"
	done
}

step_unit() { # the README's test command
	go test ./...
}

step_core() { # integration tests of ordering, contention, lost masters and replies
	enter_integration
	go test -run 'Order|Never|Missed|OneMaster|Unfit|LikeRedis|Readme|Twice|CLI' .
}

step_race() { # the unit tests that use several goroutines, with the race detector
	without_pgo
	local sequential='^TestSimulation|LikeRealRedis$|^TestServerAndStoreAgree|^TestHandoff$|^TestAReleasedLockIsNotBack$'
	sequential+='|^TestOneOfManySimultaneousContendersWins$|^TestTemplatesAreWhatRuns|^TestTablesAgreeWithRuns|^TestTheLongestValue$'
	CGO_ENABLED=1 go test -race -vet=off -timeout 15m -skip "$sequential" ./...
}

# The limit is a count: with a duration, a target that is running at the deadline
# sometimes fails (https://go.dev/issue/75804, until Go 1.27).
step_fuzz() { # each fuzz target, for FUZZ_TIME (default 5000x)
	local targets file target program status=0
	without_pgo
	targets=$(grep -roE --include='*_test.go' --exclude-dir=integration '^func Fuzz\w*' .)
	while IFS=': ' read -r file _ target; do
		echo "$target in $file"
		program=$work/fuzz/${file%/*}/test
		# go test -fuzz would recompile every dependency with coverage counters.
		[ -e "$program" ] || go test -vet=off -c -o "$program" \
			-gcflags={redlock-proxy/...,github.com/tidwall/redcon}=-d=libfuzzer "${file%/*}"
		(cd "${file%/*}" && "$program" -test.run '^$' -test.fuzz "^$target\$" \
			-test.fuzztime "${FUZZ_TIME:-5000x}" -test.fuzzcachedir "$cache/fuzz/${file%/*}") || status=1
	done <<<"$targets"
	return "$status"
}

step_attack() { # hostile clients
	enter_integration
	go run ./attack -quick -binary "$TEST_PROXY_BINARY"
}

step_models() { # exhaustive model checking, also with each rule disabled
	./redlock/model/check.sh
}

step_torture() { # fault injection and planted bugs
	enter_integration
	go run ./torture -quick -binary "$TEST_PROXY_BINARY"
}

step_simulation() { # 2,000 schedules, also with each rule disabled
	go test -vet=off -timeout 45m -parallel "$(nproc)" -run '^TestSimulation' -v ./redlock/masters \
		-sim.schedules=2000 -sim.keyspace=40 -sim.parallel="$(nproc)" | grep -v '^=== '
}

step_integration() { # all tests of the integration module, with real servers
	local status=0
	enter_integration
	../.ci/integration-tests &
	go list ./... | tail -n +2 | xargs go test -p 1 -vet=off -timeout 15m || status=1
	wait $! || status=1
	return "$status"
}

step_clients() { # lock libraries of each language
	enter_integration
	go run ./clients/run -check
}

step_upstream() { # the lock libraries' own test suites
	enter_integration
	go run ./clients/upstream -only "$upstream_suites"
}

deploy_test_with_kubernetes() {
	[ -x "$(conda_prefix "$kubernetes")/bin/kube-apiserver" ] || install_conda "$kubernetes"
	enter_integration
	PATH=$PATH:$(conda_prefix "$kubernetes")/bin go test -vet=off -timeout 20m ./deploy -v "$@"
}

step_artifacts() { # the Dockerfile with buildah, the chart on a real API server (only by name)
	[ -z "$install" ] || command -v buildah >/dev/null || install_debian buildah
	[ -z "$install" ] || command -v busybox >/dev/null || install_debian busybox-static
	deploy_test_with_kubernetes -run '^(TestImage|TestAPIServer)$' -real-artifacts
}

step_controllers() { # the chart under the Kubernetes controllers (seven minutes; only by name)
	deploy_test_with_kubernetes -run '^TestControllers$' -controllers
}

step_frameworks() { # follow the advice for real frameworks (minutes; only by name)
	enter_integration
	go test -vet=off -timeout 20m -run '^TestFollowingTheAdvice$' -v . -frameworks
}

step_cluster() { # ten Cluster clients through a rolling restart and kills (minutes; only by name)
	local suite
	enter_integration
	for suite in java node php python; do
		INSTALL_ONLY=1 VENVS='redis8 glide' "clients/$suite/run.sh"
	done
	go test -vet=off -timeout 20m -run '^TestClusterClientsFailOver$' -v . -cluster-clients
}

step_sentinel() { # node-redis and redis-client through failovers, beside Redis Sentinel (minutes; only by name)
	INSTALL_ONLY=1 integration/clients/node/run.sh
	integration/clients/ruby/install-redis-client.sh
	enter_integration
	go test -vet=off -timeout 20m -run '^TestClientsFollowAsWithRedisSentinel$' -v . -sentinel-control
}

step_outage() { # each lock library without a quorum, beside a Redis that is down (minutes; only by name)
	enter_integration
	go run ./clients/run -outage -timeout 30m
}

step_bench() { # a smoke run of the benchmark and of PGO profile collection
	enter_integration
	go run ./bench -smoke -binary "$TEST_PROXY_BINARY"
	go run ./bench -smoke -binary "$TEST_PROXY_BINARY" -profile "$work/profile"
}

scope=full install=${CI:-} steps=()
for arg; do
	case $arg in
	-quick | --quick) scope=quick steps+=("${quick_steps[@]}") ;;
	-install | --install) install=1 ;;
	-k | --keep-going) keep_going=1 ;;
	-h | --help)
		usage
		exit
		;;
	*)
		if ! declare -F "step_$arg" >/dev/null; then
			echo "unknown step or option: $arg" >&2
			usage >&2
			exit 2
		fi
		steps+=("$arg")
		;;
	esac
done
[ ${#steps[@]} -gt 0 ] || steps=("${all_steps[@]}")

for name in "${steps[@]}"; do
	case $name in
	integration | clients | upstream) await_step libraries ;;
	esac
	# Steps whose results do not depend on timing run while the others wait for servers.
	if [[ $name =~ ^(libraries|models|simulation)$ && $name != "${steps[-1]}" ]]; then
		start_step "$name"
	else
		run_step "$name"
	fi
done
for name in "${steps[@]}"; do
	await_step "$name"
done
