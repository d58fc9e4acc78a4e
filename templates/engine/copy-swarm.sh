# Takes a point-in-time copy of Docker's swarm directory. The daemon is frozen meanwhile, and containers keep running.
# For a directory that is too large for that, BELT_COLD stops the daemon instead, which stops its containers.
# A daemon with autolock is never stopped, because it would restart locked. Neither is one without a quorum, because it
# would not start its tasks again.
# Prints `frozen MILLISECONDS open|locked`, then the directory as a base64-encoded .tar.gz.
info=$(timeout 5 docker info --format '{{.Swarm.NodeID}} {{.DockerRootDir}}' 2>/dev/null)
self=${info%% *}
root=$(printf '%s\n' "${info#* }" | grep '^/') ||
  root=$(sed -n 's/.*"data-root" *: *"\([^"]*\)".*/\1/p' /etc/docker/daemon.json 2>/dev/null)
root=${root:-/var/lib/docker}
swarm=$root/swarm
pid=$(systemctl show --value -p MainPID docker 2>/dev/null)
fail() { echo "$1" >&2; exit 1; }
[ -d "$swarm/raft" ] || fail 'Docker is not a Swarm manager'
[ "${pid:-0}" -gt 1 ] || fail 'Docker is not running'
# Allow one copy at a time. Otherwise the first to finish would resume the daemon during the other.
exec 9<"$swarm"
flock -w 20 9 || fail 'another backup is in progress'
rm -rf "$root"/swarm.copy.d.*
need=$(du -sk "$swarm" | cut -f 1)
free=$(df -Pk "$root" | awk 'NR == 2 { print $4 }')
[ "$free" -gt $((need + 10240)) ] || fail "the disk has $free KB free, but the copy requires $need KB"
copy=$(mktemp -d "$root/swarm.copy.d.XXXXXX") || exit 1
trap 'exit 1' HUP INT TERM PIPE
[ -n "$self" ] || self=$(timeout 5 docker info --format '{{.Swarm.NodeID}}' 2>/dev/null)
# A new manager is listed as reachable before it has the log. Its events come from its own copy of the state, so the
# event of a write shows that it has caught up. Without a quorum no write succeeds, and the copy is the best there is.
timeout 20 docker events --filter type=node --filter "node=$self" >"$copy/applied" 2>/dev/null 9>&- &
events=$!
deadline=$(($(date +%s) + 10))
written=
until { [ -n "$written" ] && [ -s "$copy/applied" ]; } || [ "$(date +%s)" -ge "$deadline" ]; do
  if timeout 5 docker node update "$self" >/dev/null 2>&1; then written=yes; fi
  [ -n "$written" ] && [ -s "$copy/applied" ] || sleep 0.1
done
kill "$events" 2>/dev/null
is_leader() { [ "$(timeout 5 docker node inspect --format '{{.ManagerStatus.Leader}}' self 2>/dev/null)" = true ]; }
if [ ! -s "$copy/applied" ] && { [ -n "$written" ] || [ -z "$(find "$swarm/raft" -name '*.wal')" ]; } && ! is_leader; then
  rm -rf "$copy"
  fail 'this manager has not caught up with the Docker leader'
fi
# A follower only records that a write is committed when it receives the next write. Without these two writes, a
# restore of an idle swarm would lose its last secret. The second write is sent after the first is committed.
for _ in 1 2; do
  [ -n "$written" ] || break
  touch "$copy/asked"
  timeout 5 docker node update "$self" >/dev/null 2>&1 || break
  tries=0
  until [ -n "$(find "$swarm/raft" -newer "$copy/asked" -name '*.wal')" ] || [ "$tries" -ge 20 ]; do
    tries=$((tries + 1))
    sleep 0.1
  done
done
rm -f "$copy/asked" "$copy/applied"
has_autolock() { grep -qs ENCRYPTED "$1/certificates/swarm-node.key"; }

# Docker preallocates 64 MB for the current log segment, and a spare file for the next. A busy server cannot read both
# within the pause, so only the start of the segment is copied.
cd "$swarm" || exit 1
for segment in raft/wal*/*.wal; do :; done
size=$(stat -c %s "$segment" 2>/dev/null) || size=0
is_empty_from() { [ "$1" -lt "$size" ] && cmp -s -n $((size - $1)) -i "$1:0" "$segment" /dev/zero 2>/dev/null; }

# Prints how many bytes hold the segment's entries, with room for more. Prints nothing if that may be all of them.
written_part() {
  for megabytes in 1 2 4 8 16 32; do
    is_empty_from $((megabytes << 20)) && echo $(((megabytes + 1) << 20)) && return
  done
}

# Copies every file but the spare one. If $part is set, only that many bytes of the segment are copied.
copy_files() {
  set --
  for file in * raft/* raft/wal*/*; do
    case $file in
      raft/wal*/*.tmp) continue ;;
      "$segment") [ -z "$part" ] || continue ;;
      raft/wal*/*) ;;
      raft | raft/wal*) continue ;;
    esac
    [ ! -e "$file" ] || set -- "$@" "$file"
  done
  timeout 2.5 cp -a --parents --reflink=auto --sparse=always "$@" "$copy/" || return
  [ -z "$part" ] || timeout 2.5 head -c "$part" "$segment" >"$copy/$segment"
}

copy_paused() {
  begun=$(date +%s%N)
  # The watchdog resumes the daemon after three seconds, even if this shell is killed.
  setsid sh -c 'sleep 3; kill -CONT "$1"' thaw "$pid" >/dev/null 2>&1 </dev/null 9>&- &
  watchdog=$!
  trap 'kill -CONT "$pid"; rm -rf "$copy"' EXIT
  kill -STOP "$pid" || fail 'failed to pause Docker'
  copy_files 9>&-
  copied=$?
  kill -CONT "$pid"
  took=$((($(date +%s%N) - begun) / 1000000))
  kill "$watchdog" 2>/dev/null
  if [ "$copied" -ne 0 ] || [ "$took" -ge 2900 ]; then
    if has_autolock "$swarm"; then fail "timed out copying $need KB, and stopping Docker would lock it (autolock is enabled)"; fi
    echo "timed out copying $need KB (Docker can only be paused for 2.5s)" >&2
    exit 3
  fi
}

if [ -n "$BELT_COLD" ] && [ -n "$written" ] && ! has_autolock "$swarm"; then
  # systemd allows Docker three starts a minute. At that limit, it would leave Docker stopped.
  systemctl reset-failed docker.service docker.socket 2>/dev/null 9>&-
  begun=$(date +%s%N)
  # The watchdog restarts the daemon even if this shell, which holds the lock, is killed.
  setsid sh -c 'exec 8<"$1"; flock -w 300 8; systemctl start docker.socket docker' start "$swarm" >/dev/null 2>&1 </dev/null 9>&- &
  watchdog=$!
  trap 'systemctl start docker.socket docker 9>&-; rm -rf "$copy"' EXIT
  systemctl stop docker.socket docker 2>/dev/null 9>&-
  timeout 240 cp -a --reflink=auto --sparse=always "$swarm/." "$copy/" 9>&-
  copied=$?
  systemctl start docker.socket docker 9>&- || fail 'Docker failed to restart'
  kill "$watchdog" 2>/dev/null
  tries=0
  # The manager is unavailable until it has reconnected to the leader.
  until timeout 5 docker node ls >/dev/null 2>&1 || [ "$tries" -ge 60 ]; do
    tries=$((tries + 1))
    sleep 1
  done
  [ "$copied" -eq 0 ] || fail "failed to copy $need KB"
  took=$((($(date +%s%N) - begun) / 1000000))
else
  umask 077
  for folder in raft/wal*; do [ ! -d "$folder" ] || mkdir -p "$copy/$folder"; done
  # Filling the page cache first shortens the pause.
  timeout 5 cat raft/wal*/*.wal >/dev/null 2>&1 9>&-
  part=$(written_part)
  copy_paused
  # Docker only appends, so what is still empty was empty during the pause.
  if [ -n "$part" ] && ! { is_empty_from "$part" && truncate -s "$size" "$copy/$segment"; }; then
    part=
    find "$copy" -type f -delete
    copy_paused
  fi
fi
lock=open
if has_autolock "$copy"; then lock=locked; fi
# These files are preallocated for the next log segment, and are empty.
rm -f "$copy"/raft/wal*/*.tmp
echo "frozen $took $lock"
# Compressing the unwritten part of the log would take most of the time. This sparse format keeps names and sizes in
# ordinary headers, so earlier releases can verify the archive.
tar -cz --format=posix --sparse-version=0.0 --hole-detection=raw -C "$copy" . | base64
