# Runs for each push to a branch, for each pull request, and before a release. The jobs contain all that .ci/run does.
name: checks

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  logic:
    uses: ./.github/workflows/make.yaml
    with:
      targets: lint test-logic
      root: false

  tools:
    uses: ./.github/workflows/make.yaml
    with:
      targets: test-tools

  kernel:
    uses: ./.github/workflows/make.yaml
    with:
      targets: test-kernel race

  cluster:
    uses: ./.github/workflows/make.yaml
    with:
      targets: test-cluster

  vulnerabilities:
    uses: ./.github/workflows/make.yaml
    with:
      targets: vulnerabilities
      root: false
