#!/bin/sh
# Installs belt as a standalone binary, which does not require Node.js: sh install.sh [RELEASE] [PREFIX]
# RELEASE is the directory or HTTPS URL of the release files (default: this script's directory). PREFIX defaults to
# /usr/local for root and ~/.local for other users. The binary is only installed if it matches the release's checksum.
set -eu
release=${1:-$(dirname -- "$0")}
case $release in https://*) ;; *) release=$(cd -- "$release" && pwd) ;; esac
if [ "$(id -u)" = 0 ]; then prefix=${2:-/usr/local}; else prefix=${2:-$HOME/.local}; fi
case $(uname -s)-$(uname -m) in
  Linux-x86_64) arch=x64 ;;
  Linux-aarch64) arch=arm64 ;;
  *) echo "The standalone binary requires Linux on x86_64 or aarch64. With Node.js 26, run: npm install --global swarmbelt-*.tgz" >&2; exit 2 ;;
esac
if [ -n "$(LD_PRELOAD=libatomic.so.1 /bin/sh -c : 2>&1)" ]; then
  echo "belt requires libatomic.so.1. Install the package libatomic1 (Debian, Ubuntu, SUSE) or libatomic (Fedora, RHEL)." >&2
  exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
get() {
  case $release in
    https://*) if command -v curl >/dev/null; then curl -fsSLO --proto =https "$release/$1"; else wget -q "$release/$1"; fi ;;
    *) cp -- "$release/$1" . ;;
  esac
}
get SHA256SUMS
file=$(sed -n "s/^[0-9a-f]\{64\}  \(belt-[0-9.]*-linux-$arch\)\$/\1/p" SHA256SUMS)
[ -n "$file" ] || { echo "$release has no belt binary for $arch" >&2; exit 1; }
get "$file"
grep "  $file\$" SHA256SUMS | sha256sum -c - >/dev/null || { echo "Checksum mismatch for $file" >&2; exit 1; }
mkdir -p "$prefix/bin"
install -m 755 "$file" "$prefix/bin/belt"
echo "$prefix/bin/belt is $("$prefix/bin/belt" --version)"
case :$PATH: in *:"$prefix/bin":*) ;; *) echo "next: PATH=$prefix/bin:\$PATH" ;; esac
