#!/bin/sh
# Creates a three-node swarm in Docker on this computer, and deploys the hello template to it.
# Usage: examples/hello.sh [DIRECTORY]. Requires Docker with Compose 2 or newer. It is safe to rerun.
set -eu
clone=$(cd "$(dirname "$0")/.." && pwd)
# A clone can run its own sources only after npm ci. Until then, the installed belt is used.
if [ -x "$clone/bin/belt" ] && [ -d "$clone/node_modules" ]; then PATH=$clone/bin:$PATH; fi
command -v belt >/dev/null || { echo "belt is not on the PATH. Install it as $clone/README.md describes." >&2; exit 1; }
mkdir -p "${1:-belt-hello}/.belt"
cd "${1:-belt-hello}"

[ -e belt.cluster.yml ] || belt init hello --driver docker --topology 1/1 --region a --size 1gb --workers 2
belt apply --yes
[ -e compose.yaml ] || belt stack init hello .
belt deploy
curl --silent --show-error --noproxy '*' --retry 5 --retry-connrefused "http://$(belt ip mg0):8080"
echo "To remove the swarm, run: cd '$PWD' && belt cluster rm hello"
