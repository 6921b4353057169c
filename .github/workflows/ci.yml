# Runs the gate, which CONTRIBUTING.md describes.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 150 # with empty caches
    # .ci/install knows Debian's packages. The gate needs root, and its tests need namespaces, mounts and new loop devices.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
      volumes: ["/dev:/dev"]
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the gate builds the commits of earlier releases
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Trust the checkout # which belongs to the runner's user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Run the gate
        env:
          CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
        run: |
          # A first, forced or manual run has no base in this clone. The gate then takes the last commits.
          git cat-file -e "$CI_BASE^{commit}" 2>/dev/null || unset CI_BASE
          .ci/run
