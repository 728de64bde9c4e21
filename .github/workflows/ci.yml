name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # tests install earlier releases from their commits
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: The checks and tests of each change, as root for their network namespaces
        run: sudo env "PATH=$PATH" CI=true bash .ci/run

  # Many of the tests need signals, modes and tools of Linux. So each system does what its users do.
  develop:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 40
    defaults:
      run:
        shell: bash
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # tests install earlier releases from their commits
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - run: npm run demo
      - run: npx vitest run node/ops/control/socket.real.test.ts
      - run: node test/package/main.ts 'this system'
