# Checks the libraries' licences, sources and advisories. An advisory can appear without a commit,
# so this also runs once a week.
name: libraries
on:
  push:
    branches: ["**"]
  pull_request:
  schedule:
    - cron: "17 5 * * 1"
  workflow_call:
permissions:
  contents: read

jobs:
  deny:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: target/cargo-deny
          key: deny-${{ runner.arch }}-${{ hashFiles('.ci/deny') }}
      - run: .ci/deny advisories bans licenses sources
