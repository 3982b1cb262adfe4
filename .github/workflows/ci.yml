name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        phase: [fast, system]
    # .ci/run installs Debian's packages, and the system tests create network namespaces and mounts.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root read the history of the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Run one phase of CI
        run: .ci/run ${{ matrix.phase }}
