#!/usr/bin/env bash
# Builds the suite with the versions that Cargo.lock pins, and runs it. See ../README.md.
set -euo pipefail
cd "$(dirname "$0")"

if ! command -v cargo >/dev/null || ! command -v cc >/dev/null; then
	echo "cargo or a C linker is not installed (Rust 1.100 or later)" >&2
	exit 77
fi

# Offline if everything has been fetched already.
cargo build -q -j1 --locked --offline >&2 2>/dev/null || cargo build -q -j1 --locked >&2

if [ -n "${INSTALL_ONLY:-}" ]; then
	exit
fi
exec "${CARGO_TARGET_DIR:-target}/debug/redlock-proxy-clients"
