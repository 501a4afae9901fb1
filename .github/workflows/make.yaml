# Runs targets of make on a new machine, for the other workflows.
name: make

on:
  workflow_call:
    inputs:
      targets:
        type: string
        required: true
      root:
        type: boolean
        default: true
      minutes:
        type: number
        default: 90

permissions:
  contents: read

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    env:
      TARGETS: ${{ inputs.targets }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests compare with earlier builds
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
          cache: ${{ !inputs.root }} # root has caches of its own
      - if: ${{ !inputs.root }}
        run: xargs make -k <<<"$TARGETS"
      - if: ${{ inputs.root }}
        run: sudo env "PATH=$PATH" CI=true bash -c 'git config --global safe.directory "$PWD" && xargs make -k' <<<"$TARGETS"
