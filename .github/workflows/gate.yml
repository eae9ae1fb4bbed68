# Runs the gate. .ci/run needs root on Debian, Go, Python, GCC, rustfmt, micromamba and the
# full git history, and installs everything else.
name: Gate

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 90 # every run starts with empty caches
    container:
      image: golang:1.27-bookworm
      # Tests create network, mount and PID namespaces, set iptables rules and use chroot.
      # They also orphan processes, which process 1 must reap.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the linters and the upgrade tests read earlier releases
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install Python, GCC and rustfmt, because Debian's are too old
        run: |
          micromamba create --yes --prefix /opt/toolchains --override-channels --channel conda-forge python=3.15 gcc=16 rust
          echo /opt/toolchains/bin >>"$GITHUB_PATH"
      - run: .ci/run
