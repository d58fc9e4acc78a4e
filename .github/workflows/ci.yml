name: CI
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # .ci/run is written for a fresh Debian machine and root; it installs what it needs.
    container: { image: 'node:20-trixie', options: '--privileged --cgroupns=host --volume /sys/fs/cgroup:/sys/fs/cgroup' }
    steps:
      - uses: actions/checkout@v4
        # test/release builds earlier releases from git history.
        with: { fetch-depth: 0 }
      - run: bash .ci/run
