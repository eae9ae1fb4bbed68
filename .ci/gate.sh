# shellcheck shell=bash disable=SC2154 # integration/run.sh sets the variables
# The gate's steps, in the order in which they run. The gate checks known cases:
# no unseeded input, no upper bound on real time except a hang timeout, and no retry.

step_gofmt() { # formatting
	local unformatted
	unformatted=$(gofmt -l .)
	if [ -n "$unformatted" ]; then
		printf 'not formatted:\n%s\n' "$unformatted" >&2
		return 1
	fi
}

step_vet() { # go vet, also for Windows
	without_pgo
	GOOS=darwin go list ./... >/dev/null # checks the package clause of files that Linux excludes
	GOOS=windows go vet ./...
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

step_unit() { # the README's test command
	go test ./...
}

# tests_in FILE... prints a pattern for the tests that some files define.
tests_in() { sed -nE 's/^func (Test\w+)\(.*/^\1$/p' "$@" | paste -s -d '|'; }

# The detector slows a test about tenfold, and finds nothing in one that runs on one goroutine.
# That applies to the simulations, which also assert the invariants without a race build.
step_race() { # the unit tests that use several goroutines, with the race detector
	without_pgo
	local sequential
	sequential=$(tests_in redlock/{masters,queue}/sim*_test.go redlock/membership/rivals_test.go resp/keyspace/size_test.go)
	sequential+='|^TestSimulation|LikeRealRedis$|^TestServerAndStoreAgree|^TestTemplatesAreWhatRuns|^TestTablesAgreeWithRuns'
	sequential+='|^TestTheLongestValue$|^TestLongCommandsHaveLimits$'
	# The two slowest packages mostly wait for their servers, so they start first.
	CGO_ENABLED=1 go test -race -vet=off -timeout 15m -skip "$sequential" ./redlock/masters ./proxy ./...
}

step_simulation() { # fixed seeds, and seeds that once failed; UPDATE_EXCUSES=1 regenerates their excuse counts
	# The step "unit" has run the skipped tests, which have scenes instead of random schedules.
	simulate -run '^TestSimulation' -skip 'Catches|NeedsRepair|OfClocks|MajorityRecovery' -sim.schedules=400 -sim.keyspace=5 \
		-sim.counts=testdata/excuses.txt -sim.update="${UPDATE_EXCUSES:-0}"
}

step_integration() { # scripted tests with real servers and clients, and a fixed property seed
	INSTALL_ONLY=1 VENVS=redis5 integration/clients/python/run.sh # before two tests install it at once
	integration_tests integration "${JOBS:-4}"
}

step_load() { # the scripted tests that saturate the CPUs
	integration_tests load 1
}
