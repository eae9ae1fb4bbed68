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

step_vet() { # go vet
	GOOS=darwin go list ./... >/dev/null # checks the package clause of files that Linux excludes
	in_both_modules go vet ./...
}

step_lint() { # staticcheck, and each language's linter on files added since the baseline release
	GOGC=300 .ci/lint
}

step_apidiff() { # compatibility of the exported Go API with the last release
	integration/apidiff.sh
}

step_unit() { # the README's test command
	go test -timeout 30m ./...
}

# tests_in FILE... prints a pattern for the tests that some files define.
tests_in() { sed -nE 's/^func (Test\w+)\(.*/^\1$/p' "$@" | paste -s -d '|'; }

# The detector slows a test about tenfold, and finds nothing in one that runs on one goroutine.
# That applies to the simulations, which also assert the invariants without a race build.
step_race() { # the unit tests that use several goroutines, with the race detector
	local sequential packages
	sequential=$(tests_in redlock/{masters,queue}/sim*_test.go redlock/membership/rivals_test.go)
	sequential+='|^TestSimulation|LikeRealRedis$|^TestServerAndStoreAgree|^TestCombiningKeepsTheOrder|^TestCombinedCallsAnswer'
	# These test a size limit. Smaller tests run the same commands.
	sequential+='|^TestTheLongestValue$|^TestLongCommandsHaveLimits$|^TestThousandLocksAreTaken'
	sequential+='|^TestListThatIsTooLong|^TestScanAndCountExceed'
	# These packages start no goroutine, except in the test of the shared script cache.
	mapfile -t packages < <(go list ./... | grep -vE '/(conf|resp/commands|resp/keyspace)$')
	CGO_ENABLED=1 go test -race -vet=off -run '^TestCacheIsSharedByConnections$' ./resp/commands
	# The two slowest packages mostly wait for their servers, so they start first.
	CGO_ENABLED=1 go test -race -vet=off -timeout 15m -skip "$sequential" ./redlock/masters ./proxy "${packages[@]}"
}

step_simulation() { # more fixed seeds, and the older modes; UPDATE_EXCUSES=1 regenerates their excuse counts
	local update=-sim.update=${UPDATE_EXCUSES:-0} scenes='Catches|NeedsRepair|OfClocks|MajorityRecovery' tests
	# The step "unit" has run the scenes in the default mode, and random schedules up to seed 200.
	# Seed 216 is an upgrade, which even the smallest tests then reach.
	simulate -run '^TestSimulation' -skip "$scenes|IsDeterministic" -sim.first=213 -sim.schedules=200 -sim.keyspace=2 \
		-sim.counts=testdata/excuses.txt "$update"

	# With -sim.older these tests would only repeat themselves.
	local same='OneFault|SlowKeyspace|OfTokens|RacesAtARemoval|MarkedHorizons|DifferingUniqueTokens|SlownessCatches|ManySimultaneous'
	same+='|AbandonedReleases|OutbidReleases|PatientClients|BesideRenewals'
	same+='|Simulated(TieAfterAJoin|DelayedRestart|TokenRules|WithdrawalRules|Idle|ScrubFollows|RareInterleavings)'
	# Random schedules, and regressionSeeds. The first three seeds select the three older modes.
	simulate -sim.older -run '^TestSimulation' -skip "$scenes|$same" -sim.first=5679 -sim.keyspace=1 \
		-sim.counts=testdata/excuses-older.txt "$update"
	# All other tests of the simulation, with their usual seeds.
	tests=$(grep -ohE '^func Test\w+' redlock/masters/{sim*,horizon_record}_test.go | cut -c 6-)
	simulate -sim.older -skip "$same" -run "^($(awk "!/^TestSimulation/ || /$scenes/" <<<"$tests" | paste -sd '|'))\$"
}

step_integration() { # scripted tests with real servers and clients, and a fixed property seed
	INSTALL_ONLY=1 VENVS=redis5 integration/clients/python/run.sh # before two tests install it at once
	integration_tests integration "${JOBS:-6}"
}

step_load() { # the scripted tests that saturate the CPUs
	integration_tests load 1
}
