#!/usr/bin/env bash
# Installs an application's packages into its folder, unless they are there:
#   install.sh django
# A requirements.txt was made from requirements.in, in that folder, by
#   pip-compile --generate-hashes --allow-unsafe --strip-extras --no-header requirements.in
set -euo pipefail
cd "$(dirname "$0")/$1"

if [ -e debian.txt ]; then
	missing=$(comm -23 <(sort debian.txt) <(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p' | sort))
	if [ -n "$missing" ]; then
		apt-get update -q
		DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends $missing
	fi
	exit
fi
if [ -e package-lock.json ]; then
	if ! cmp -s package-lock.json node_modules/installed.json; then
		npm ci --no-audit --no-fund
		cp package-lock.json node_modules/installed.json
	fi
	exit
fi
if [ -e requirements.txt ] && ! cmp -s requirements.txt .venv/installed.txt; then
	rm -rf .venv
	"${PYTHON:-python3}" -m venv .venv
	.venv/bin/pip install --quiet --disable-pip-version-check --require-hashes --requirement requirements.txt
	cp requirements.txt .venv/installed.txt
fi
