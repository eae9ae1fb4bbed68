#!/usr/bin/env bash
# Fails if the exported Go API is incompatible with a release. Needs the git history.
#
# testdata/api-COMMIT.txt lists the accepted differences from a release: those in
# docs/upgrading.md, and aliases of moved types, which apidiff reports as "changed".
# A release without such a file allows none.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C
export GOFLAGS="${GOFLAGS:-} -pgo=off -buildvcs=false"

releases=(9b7504e e2ac49e 8f5a896)
module=$(go list -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

GOBIN=$work go install golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
"$work/apidiff" -m -w "$work/current.api" "$module"

# Prints one line per incompatible change since a release, without the signatures.
changes() {
	mkdir "$work/$1"
	git archive "$1" | tar -x -C "$work/$1"
	(cd "$work/$1" && "$work/apidiff" -m -w "../$1.api" "$module")
	"$work/apidiff" -m -incompatible "$work/$1.api" "$work/current.api" |
		sed -E 's,^- (\./)?,,; s/ from .*//' | sort
}

status=0
for release in "${releases[@]}"; do
	accepted=integration/testdata/api-$release.txt
	[ -e "$accepted" ] || accepted=/dev/null
	changes "$release" >"$work/changes"
	if ! diff -U0 "$accepted" "$work/changes"; then
		echo "API differs from release $release: restore the + lines, delete the - lines from the list" >&2
		status=1
	fi
done
exit "$status"
