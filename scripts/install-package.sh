#!/bin/sh
# Builds and packs the working tree, and installs the package as PREFIX/bin/belt: scripts/install-package.sh PREFIX
# The pinned Node.js is linked beside it, so that a bootstrap downloads nothing.
set -eu
prefix=${1:?Specify the folder to install into}
cd "$(dirname "$0")/.."

mkdir -p "$prefix"
archive=$(npm pack --silent --pack-destination "$prefix" | tail -n 1)
npm install --global --prefix "$prefix" --offline --no-audit --silent "$prefix/$archive"
rm "$prefix/$archive"
ln -sf "$PWD"/node_modules/node-linux-* "$prefix/lib/node_modules/"
