# Tests a tag such as v1.2.3, builds and attests its packages, attaches them to its release, and pushes an image.
# Started by hand, it is a rehearsal: it skips the three steps that publish something, and leaves the
# packages as artifacts.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions: {}

jobs:
  test:
    uses: ./.github/workflows/test.yml
    permissions:
      contents: read

  long:
    uses: ./.github/workflows/long.yml
    permissions:
      contents: read

  weekly:
    uses: ./.github/workflows/weekly.yml
    permissions:
      contents: read

  libraries:
    uses: ./.github/workflows/libraries.yml
    permissions:
      contents: read

  # No cache: what is published has to come from the sources alone.
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    # The same image as in test.yml, so that the packages come from the compiler that was tested.
    container:
      image: rust:1.95-bookworm
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: The tag is the version in Cargo.toml
        if: github.event_name == 'push'
        run: grep -qxF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: |
          # The workspace belongs to the runner's user, not to root.
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install -y --no-install-recommends make musl-tools rpm
          rustup target add "$(uname -m)-unknown-linux-musl"
      - run: packaging/build
      - name: The package installs and runs a job
        run: |
          apt-get install -y ./target/packages/*.deb
          dblock run --local --key hello -- true
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: packages-${{ runner.arch }}
          path: target/packages
          if-no-files-found: error

  publish:
    needs: [test, long, weekly, libraries, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      # For the attestation.
      id-token: write
      attestations: write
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
      # GitHub attests for a private repository only on its Enterprise Cloud plan, and a workflow cannot
      # ask for the plan. So there the release goes on without. In a public one, a failure stops it.
      - if: github.event_name == 'push'
        uses: actions/attest-build-provenance@a2bbfa25375fe432b6a289bc6b6cd05ecd0c4c32 # v4.1.0
        continue-on-error: ${{ github.event.repository.private }}
        with:
          subject-checksums: packages/SHA256SUMS
      - if: github.event_name == 'push'
        run: |
          case $GITHUB_REF_NAME in *-*) set -- --prerelease ;; esac
          gh release create "$GITHUB_REF_NAME" --verify-tag "$@" --notes "See CHANGELOG.md." packages/*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

  # One image for both architectures, as REGISTRY/OWNER/REPOSITORY:1.2.3. The repository's variable
  # REGISTRY names the registry. For GitHub's own, set the variable REGISTRY_IS_GITHUB to true. Any other
  # needs the secret REGISTRY_PASSWORD, and the variable REGISTRY_USER.
  image:
    needs: publish
    if: vars.REGISTRY != ''
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: packages-*
          path: built
      - name: Build the image from the released programs
        run: |
          version=$(sed -n '/^version = /{s/.*"\(.*\)"/\1/p;q}' Cargo.toml)
          for pair in x86_64:amd64 aarch64:arm64; do
            machine=${pair%:*}
            mkdir "$machine"
            tar -xf built/*/"dblock-$version-linux-$machine.tar.gz" -C "$machine" --strip-components=1
            buildah build --manifest dblock --platform "linux/${pair#*:}" \
              --timestamp "$(git log -1 --format=%ct)" \
              --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
              --label "org.opencontainers.image.version=$version" \
              --file packaging/Dockerfile "$machine/bin"
          done
      - name: Log in to the registry
        run: |
          : "${PASSWORD:?set the secret REGISTRY_PASSWORD, or the variable REGISTRY_IS_GITHUB}"
          buildah login --username "$LOGIN" --password-stdin "$REGISTRY" <<<"$PASSWORD"
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          LOGIN: ${{ vars.REGISTRY_USER || github.actor }}
          # The workflow's own token must not go to somebody else's registry.
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD || (vars.REGISTRY_IS_GITHUB == 'true' && github.token) || '' }}
      - name: Push the image
        if: github.event_name == 'push'
        run: buildah manifest push --all dblock "docker://$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
        env:
          REGISTRY: ${{ vars.REGISTRY }}
