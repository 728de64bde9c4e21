# The tests that take too long for each change, and the planted bugs.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # tests install earlier releases from their commits
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: All tests, as root for their network namespaces
        run: sudo env "PATH=$PATH" CI=true bash .ci/run --night

  planted-bugs:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # tests install earlier releases from their commits
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - run: npm run sim:mutants
