#!/usr/bin/env bash
# Fails if the exported Go API has lost anything since the last release, or has an addition
# that testdata/api-added.txt does not list. With --all, it compares with every release.
# Needs the git history.
# The package comment of internal/apicheck has the rules.
set -euo pipefail
cd "$(dirname "$0")"

releases=(9b7504e e2ac49e 8f5a896 a00fa44 392c36d 33685571 86a39d82 f2613775 319f5fa7 947b7899) # oldest first
case ${1:-} in
--all) ;;
'') releases=("${releases[-1]}") ;;
*)
	echo "usage: integration/apidiff.sh [--all]" >&2
	exit 2
	;;
esac
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

for release in "${releases[@]}"; do
	mkdir "$work/$release"
	git -C .. archive "$release" | tar -x -C "$work/$release"
done
go run -buildvcs=false ./internal/apicheck "$PWD/testdata" .. "${releases[@]/#/$work/}"
