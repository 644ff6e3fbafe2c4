# Runs the tests on x86-64 and arm64. Tags get here through the release workflow.
name: test
on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        include:
          - runner: ubuntu-24.04
            command: .ci/run
          # The lints need to run only once, and tests/matrix starts MySQL only on x86-64.
          - runner: ubuntu-24.04-arm
            command: tests/run && tests/run --repetitions
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    # The tests take their servers from Debian. As the runner's own user, they would skip
    # everything that mounts, switches users or creates namespaces.
    container:
      # A pinned Rust version, so that a new lint does not fail an unrelated change.
      image: rust:1.95-bookworm
      # --init reaps the orphans of killed jobs. tests/run keeps the servers' data in /dev/shm.
      options: --privileged --init --shm-size 6g
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The compatibility tests need earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - run: |
          # The workspace belongs to the runner's user, not to root.
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends iproute2 nodejs procps python3
          rustup component add clippy rustfmt
      - run: ${{ matrix.command }}
