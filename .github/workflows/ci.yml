name: CI
on:
  push: { branches: [main] }
  pull_request:
permissions: { contents: read }
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  linux:
    strategy:
      fail-fast: false
      matrix: { steps: [check site, test root install, component, simulators, integration, e2e] }
    uses: ./.github/workflows/debian.yml
    with: { command: '.ci/run ${{ matrix.steps }}', minutes: 90 }
  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - run: npm install --global --allow-git=root "git+file://$PWD"
      - name: Run the README's first example
        working-directory: ${{ runner.temp }}
        run: |
          belt create 512mb 'mg[0:2]' 'node[1:3]' --region a,b,c
          belt swarm form 3/3 'mg[0:2]'
          belt swarm join mg0 'node[1:3]'
          belt swarm status
          belt cluster rm default --yes
