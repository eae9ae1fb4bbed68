# shellcheck shell=bash
# Functions that select and run the root module's tests, for the gate and the long tier.

# tests_in FILE... prints a pattern for the tests that some files define.
tests_in() { sed -nE 's/^func (Test\w+)\(.*/^\1$/p' "$@" | paste -s -d '|'; }

# simulate FLAG... runs the engine's simulation on all cores.
simulate() { go test -vet=off -timeout 60m ./redlock/masters -sim.all -sim.parallel="$(nproc)" "$@"; }
