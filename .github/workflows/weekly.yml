# Runs the parts of tests/release that the other workflows leave out, except matrix-platforms, which boots
# virtual machines. Tags get here through the release workflow.
name: weekly
on:
  schedule:
    - cron: "11 3 * * 6"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read

jobs:
  weekly:
    uses: ./.github/workflows/test.yml
    with:
      release-parts: '["soak", "matrix-key-value", "compat", "matrix-sql", "packages"]'
