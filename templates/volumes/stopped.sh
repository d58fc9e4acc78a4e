# Reads the data of a machine whose Docker system/stop-node.sh has stopped. That script has saved what only Docker knows.
saved=/var/lib/belt/stopped

# A machine that an earlier release has stopped, or whose Docker had failed, has no saved directory.
data_roots() {
  cat "$saved/root" 2>/dev/null
  sed -n 's/.*"data-root" *: *"\([^"]*\)".*/\1/p' /etc/docker/daemon.json 2>/dev/null
  printf '%s\n' /var/lib/docker /var/snap/docker/common/var-lib-docker
}

describe_stopped() {
  ready
  ! timeout 30 docker info >/dev/null 2>&1 || fail 'Docker is still running' 75
  found=$(data_roots | while read -r one; do [ ! -d "$one/volumes" ] || printf '%s\n' "$one"; done | head -n 1)
  [ -n "$found" ] || fail "Docker's data directory was not found"
  printf ' false %s\n\n' "$found"
}

# probe_stopped NAME: as `probe`. A cloud disk that is no longer attached leaves no data here.
probe_stopped() {
  definition=$(grep -F "\"Name\":\"$1\"" "$saved/volumes" 2>/dev/null | head -n 1)
  if [ -n "$(disk_of "$1")" ]; then
    ! has_disk "$1" || require_disk "$1"
  elif [ -z "$definition" ] && grep -qs '"MountDevice":"[^"]' "$root/volumes/$1/opts.json"; then
    fail 'it has a device of its own' 77
  fi
  data=$(data_of "$1")
  if [ -f "$data" ]; then kind='file'; elif [ -d "$data" ] && has_own_data "$data"; then kind=data; else kind=empty; fi
  ready
  printf '{"kind":"%s","kb":%s,"definition":%s,"mounts":null}\n' "$kind" "$(used_kb "$data")" "${definition:-null}"
}

# pack_stopped NAME: the same archive as `pack`.
pack_stopped() {
  data=$(data_of "$1")
  set -- --directory "$data" .
  [ ! -f "$data" ] || set -- --transform 's/.*/file/' --directory "${data%/*}/" "./${data##*/}"
  ready
  tar --create --format=posix --sparse --use-compress-program='gzip -1' --numeric-owner --acls --xattrs --xattrs-include='*' "$@"
}
