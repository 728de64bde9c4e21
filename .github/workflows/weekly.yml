# A new user gets the newest versions that package.json allows, and not those of our lockfile.
name: Newest dependencies

on:
  schedule:
    - cron: "17 4 * * 1"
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
      - run: npm update --package-lock-only --ignore-scripts
      - name: All tests, as root for their network namespaces
        run: sudo env "PATH=$PATH" CI=true bash .ci/run --night

  # Checks the oldest versions that a user may have, which are those of the lockfile, and the newest ones.
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # tests install earlier releases from their commits
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm audit --omit=dev
      - if: ${{ !cancelled() }}
        run: npm update --package-lock-only --ignore-scripts && npm audit --omit=dev
      - name: Newer releases of the pinned packages, for information
        if: ${{ !cancelled() }}
        run: npm ci --ignore-scripts && { npm outdated || true; }
