# Runs one of the scripts in .ci as root on Debian. They install everything but Node.js and micromamba.
name: Debian
on:
  workflow_call:
    inputs:
      command: { type: string, required: true }
      minutes: { type: number, required: true }
permissions: { contents: read }
jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: node:26-bookworm
      # Killed agents must be reaped. Stock servers keep their disks and their executable memory in /dev/shm.
      options: --init --privileged --cgroupns=host --tmpfs /dev/shm:rw,exec,size=12g
      volumes:
        - /sys/fs/cgroup:/sys/fs/cgroup
        - /lib/modules:/lib/modules:ro
        # The engine cannot store its layers on the container's overlay file system.
        - belt-engine:/var/lib/belt-engine
    steps:
      - uses: actions/checkout@v5
        # test/release builds earlier releases from git history.
        with: { fetch-depth: 0, persist-credentials: false }
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - name: Install the tools that a Debian machine has, and the image lacks
        run: apt-get update -q && apt-get install -q -y --no-install-recommends kmod sudo
      - uses: mamba-org/setup-micromamba@v2
        with: { micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none }
      - run: ${{ inputs.command }}
