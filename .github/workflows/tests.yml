name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  # A group keeps only one waiting run. Each push tests its own changes, so only a pull request's runs share one.
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  tests:
    strategy:
      fail-fast: false
      matrix:
        # A change passes the gate. The release tier runs at night, and on request.
        flag: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request') && '["--gate"]' ||
          '["--part=modules", "--part=simulation", "--part=processes", "--part=faults", "--part=networks",
          "--part=clients", "--part=releases", "--part=platforms", "--part=scripts", "--lowest"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      # Debian 12 with git and Node.js. Python 3.14 comes from micromamba. On Ubuntu itself, Chromium is only a snap.
      image: node:26-bookworm
      # Tests mount disks and make networks. They also wait for orphaned processes, which only an init removes.
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests of upgrades run earlier releases
          persist-credentials: false
      - name: Let root use the runner's clone
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run ${{ matrix.flag }}
        env:
          QUARKPARSEC_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
          # Only the public test vectors may be missing.
          QUARKPARSEC_WITHOUT: ethereum-tests execution-apis
