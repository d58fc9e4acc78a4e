#!/bin/sh
# Runs belt's controller on a manager. Installed as /opt/belt/controller/control by `belt controller install`.
# Machines of the `local` driver have no systemd. Their files are under BELT_ROOT, and a lock marks the running service.
set -u
umask 077
R=${BELT_ROOT-}
home=${0%/*}
key=$R/var/lib/belt/pki/seal.key
lock=$R/run/belt-controller.lock
unit=/etc/systemd/system/belt-controller.service
# The program's exit code when the cluster has no controller any more.
UNINSTALLED=75

# belt MODE DIRECTORY: runs the program, which decrypts its secrets into the directory.
belt() {
  { echo controller; cat "$key"; } | sha256sum | cut -c1-64 |
    HOME=$2 XDG_CACHE_HOME=$R/var/cache/belt-controller MALLOC_ARENA_MAX=1 \
      "$R/opt/belt/node" --max-semi-space-size=2 "$home/dist/belt.cjs" --controller "$1" "$home" "$2"
}

remove() {
  rm -rf "$R/opt/belt/controller" "$R/opt/belt/controller.old"
  [ -z "$R" ] || return 0
  rm -rf /var/cache/belt-controller
  systemctl disable -q belt-controller 2>/dev/null
  rm -f "$unit"
  systemctl daemon-reload
}

run() {
  work=$R/run/belt-controller
  mkdir -p "$work"
  if [ -n "$R" ]; then
    exec 9>>"$lock"
    flock -w 2 9 || exit 0
    echo $$ >"$lock"
  fi
  trap 'rm -rf "$work"/run.*' EXIT
  trap 'exit 0' TERM
  # The agent deletes the key when its node is demoted.
  while [ -s "$key" ]; do
    rm -rf "$work"/run.*
    code=0
    belt run "$(mktemp -d "$work/run.XXXXXX")" || code=$?
    case $code in
      0) ;;
      "$UNINSTALLED") break ;;
      *) sleep 5 ;;
    esac
  done
  remove
}

running() {
  if [ -z "$R" ]; then systemctl is-active -q belt-controller
  else [ -e "$lock" ] && { flock -n "$lock" true; [ $? = 1 ]; }; fi
}

case ${1-} in
  run) run ;;
  running) running ;;
  remove) remove ;;
  check)
    # /run is usually mounted without permission to execute, which hooks and plugins require.
    if [ -z "$R" ] && [ -z "${2-}" ]; then
      exec unshare --mount sh -c 'mkdir -p "$1" && mount -t tmpfs -o mode=0700 tmpfs "$1" && exec "$0" check private' \
        "$0" /run/belt-controller
    fi
    mkdir -p "$R/run/belt-controller"
    work=$(mktemp -d "$R/run/belt-controller/check.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    belt check "$work" ;;
  start)
    if [ -z "$R" ]; then
      cp "$home/belt-controller.service" "$unit" && chmod 0644 "$unit" && systemctl daemon-reload &&
        systemctl enable -q --now belt-controller
    else
      mkdir -p "$R/run" "$R/var/log"
      setsid "$0" run </dev/null >>"$R/var/log/belt-controller.log" 2>&1 &
      tries=0
      # A controller that is no longer wanted removes its own folder.
      until running || [ ! -d "$home" ]; do
        tries=$((tries + 1))
        [ $tries -lt 150 ] || { echo "the controller did not start: see $R/var/log/belt-controller.log" >&2; exit 1; }
        sleep 0.2
      done
    fi ;;
  stop)
    if [ -z "$R" ]; then [ ! -e "$unit" ] || systemctl stop belt-controller
    elif running; then
      group=$(cat "$lock")
      kill -s TERM -- "-$group"
      flock -w 15 "$lock" true || kill -s KILL -- "-$group"
    fi ;;
  *) echo 'Usage: control run | running | check | start | stop | remove' >&2; exit 2 ;;
esac
