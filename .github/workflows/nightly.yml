# These jobs can fail without a change to belt, so they gate nothing.
name: Nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions: { contents: read }
jobs:
  search:
    strategy:
      fail-fast: false
      matrix: { part: [lifecycle, backups, enumeration, sim, deferred, stress, large, lab, installs, openstack, vm, bench] }
    uses: ./.github/workflows/debian.yml
    with: { command: '.ci/search ${{ matrix.part }}', minutes: 360 }
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - run: npm ci --no-audit --no-fund
      - run: npm run build
      - run: npm run check:audit
  runtime:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - run: npm ci --no-audit --no-fund
      - run: npm run check:runtime
