# Runs the checks for a merge on x86-64 and arm64. The workflows `long` and `weekly` call it
# with parts of tests/release, and tags get here through the release workflow.
name: test
on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
    inputs:
      release-parts:
        description: A JSON list of the parts of tests/release to run, in place of the checks for a merge
        type: string
        default: ''
permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        part: ${{ fromJSON(inputs.release-parts || '["lints", "tests", "compat"]') }}
        # These need to run only once.
        exclude:
          - { runner: ubuntu-24.04-arm, part: lints }
          - { runner: ubuntu-24.04-arm, part: compat }
          - { runner: ubuntu-24.04-arm, part: soak }
          - { runner: ubuntu-24.04-arm, part: matrix-key-value }
          - { runner: ubuntu-24.04-arm, part: matrix-sql }
          - { runner: ubuntu-24.04-arm, part: packages }
    runs-on: ${{ matrix.runner }}
    # A private repository's runners have only two cores.
    timeout-minutes: ${{ inputs.release-parts && 180 || 90 }}
    # The tests take their servers from Debian. As the runner's own user, they would skip
    # everything that mounts, switches users or creates namespaces.
    container:
      # A pinned Rust version, so that a new lint does not fail an unrelated change. release.yml has the same.
      image: rust:1.95-bookworm
      # --init reaps the orphans of killed jobs. tests/run keeps the servers' data in /dev/shm.
      options: --privileged --init --shm-size 6g
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # The compatibility tests need earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          # The libraries are what can be reused. Cargo builds dblock again after each checkout.
          path: |
            /usr/local/cargo/registry
            target/debug
            target/cargo-deny
          key: ${{ matrix.part }}-${{ runner.arch }}-${{ hashFiles('Cargo.*', '.ci/deny', '.github/workflows/test.yml') }}
      - if: matrix.part == 'compat' && !inputs.release-parts
        uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          # The latest release's program, which is named after its commit.
          path: target/compat/????????
          key: release-${{ runner.arch }}-${{ hashFiles('tests/integration/compat/releases.txt', 'tests/compat') }}
      - run: |
          # The workspace belongs to the runner's user, not to root.
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends iproute2 nodejs procps python3
          rustup component add clippy rustfmt
      - if: ${{ !inputs.release-parts }}
        run: .ci/run ${{ matrix.part }}
      # tests/matrix, which tests/long calls too, starts MySQL only on x86-64. It gets some servers with micromamba.
      - if: inputs.release-parts && runner.arch == 'X64'
        uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          init-shell: none
          post-cleanup: none
      # tests/long also runs the tests as an ordinary user, to whom Ubuntu's kernel denies namespaces.
      - if: matrix.part == 'long'
        run: sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
      - if: matrix.part == 'packages'
        run: |
          apt-get install -y --no-install-recommends debootstrap make mariadb-server musl-tools rpm
          rustup target add "$(uname -m)-unknown-linux-musl"
      - if: inputs.release-parts
        run: ${{ runner.arch == 'X64' && format('tests/release {0}', matrix.part) || 'tests/run --long' }}
