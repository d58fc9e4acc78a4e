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
  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix: { node: [20, 24] }
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v4
        with: { node-version: '${{ matrix.node }}' }
      - run: npm install --global --allow-git=root "git+file://$PWD"
      - name: Run the README's first example
        working-directory: ${{ runner.temp }}
        run: |
          belt create 512mb 'mg[0:2]' 'node[1:3]' --region a,b,c
          belt swarm form 3/3 'mg[0:2]'
          belt swarm join mg0 'node[1:3]'
          belt swarm status
          belt cluster rm default --yes
