#!/usr/bin/env bash
# Installs what the suites for Python need into .build: the libraries, and their source
# packages, which have the tests. requirements.txt was made from requirements.in by
#   pip-compile --generate-hashes --allow-unsafe --strip-extras --no-header --no-emit-find-links requirements.in
set -euo pipefail
cd "$(dirname "$0")/.build"

if cat ../requirements.txt ../sources.txt | cmp -s - installed.txt; then
	exit
fi
rm -rf venv sources
"${PYTHON:-python3}" -m venv venv
pip=(venv/bin/pip --quiet --disable-pip-version-check)
"${pip[@]}" install --require-hashes --requirement ../requirements.txt
"${pip[@]}" download --no-build-isolation --no-deps --no-binary :all: --require-hashes --requirement ../sources.txt --dest sources
for source in sources/*.tar.gz; do
	tar -xzf "$source"
done
cp ../conftest.py pottery-*/tests/ # its package has none
cat ../requirements.txt ../sources.txt >installed.txt
