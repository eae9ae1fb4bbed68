#!/usr/bin/env bash
# Installs the lock libraries, and runs the comparison on Redis 8. See README.md, or pass -help.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=.ci/tools.sh
. .ci/tools.sh

for program in "$TEST_REDIS8_SERVER" haproxy ip nsenter; do
	if ! command -v "$program" >/dev/null; then
		echo "$program is missing; run integration/run.sh --long --install tools" >&2
		exit 1
	fi
done
for suite in java node python; do
	# A suite that lacks its compiler exits with the status of a step that need not run.
	INSTALL_ONLY=1 VENVS=redis8 "integration/clients/$suite/run.sh" || exit 1
done
CGO_ENABLED=0 with_release_go exec go -C integration run -trimpath ./compare "$@"
