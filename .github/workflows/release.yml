# Tests a tag such as v1.2.3, builds its packages, and attaches them to its release.
name: release
on:
  push:
    tags: ["v*"]
permissions: {}

jobs:
  test:
    uses: ./.github/workflows/test.yml
    permissions:
      contents: read

  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: The tag is the version in Cargo.toml
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: |
          sudo apt-get update
          sudo apt-get install -y musl-tools rpm
          rustup target add "$(uname -m)-unknown-linux-musl"
      - run: packaging/build
      - name: The package installs and runs a job
        run: |
          sudo apt-get install -y ./target/packages/*.deb
          sudo dblock run --local --key hello -- true
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: packages-${{ runner.arch }}
          path: target/packages
          if-no-files-found: error

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: packages-*
          path: built
      - name: Merge the architectures' packages and checksums
        run: |
          mkdir packages
          cp built/*/dblock* packages
          cat built/*/SHA256SUMS >packages/SHA256SUMS
          cd packages
          sha256sum --check SHA256SUMS
      - run: |
          case $GITHUB_REF_NAME in *-*) set -- --prerelease ;; esac
          gh release create "$GITHUB_REF_NAME" --verify-tag "$@" --notes "See CHANGELOG.md." packages/*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
