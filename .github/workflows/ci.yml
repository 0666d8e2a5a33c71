name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON((github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '[1]' || '[1, 2, 3]') }}
    container:
      image: node:26-bookworm
      # Tests create namespaces and mounts, and need an init process that reaps orphans.
      options: --privileged --init --shm-size 1g
    env:
      FULL: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier releases from history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - name: Trust the checkout, which belongs to the runner's user
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          git config --system --add safe.directory "$GITHUB_WORKSPACE/.git"
      - if: env.FULL != 'true'
        run: .ci/run --shard ${{ matrix.shard }}
      - if: env.FULL == 'true'
        run: npm run test:full
