# Runs tests/long each night. Tags get here through the release workflow.
name: long
on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read

jobs:
  long:
    uses: ./.github/workflows/test.yml
    with:
      release-parts: '["long"]'
