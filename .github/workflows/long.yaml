# Runs make test-long each night. Each of its targets is a job, because a job may only take six hours. The target kernels
# is left out: it needs Debian's packages.
name: long

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      targets: ${{ steps.list.outputs.targets }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: echo "targets=$(sed -n 's/^LONG_TARGETS := //p' .ci/long.mk | jq -cR 'split(" ") - ["kernels"]')" >>"$GITHUB_OUTPUT"

  test-long:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.list.outputs.targets) }}
    uses: ./.github/workflows/make.yaml
    with:
      targets: test-long LONG_TARGETS=${{ matrix.target }}
      minutes: 360
