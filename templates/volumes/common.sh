# Functions for a node's local volumes. belt appends one call and runs the script as root.
# New data arrives in `belt-incoming`, next to the volume's `_data`, and replaces `_data` in one rename.
# Exit statuses: 73 for a full disk, 75 for a volume that is busy, 77 for data that belt refuses to handle.
root={{root}}
# belt's own restic comes before a package that is too old.
tools=/opt/belt/tools
PATH=$tools:$PATH
fail() { printf '%s\n' "$1" >&2; exit "${2:-1}"; }
# The name of a bind mount is its path. It gets a home for temporary copies, but its data stays where it is.
key_of() { printf %s "$1" | sha256sum | cut -c 1-24; }
home() { case $1 in /*) echo "$root/belt-binds/$(key_of "$1")" ;; *) echo "$root/volumes/$1" ;; esac; }
# disk_of VOLUME: the key of the cloud disk that its definition names (src/planning/disks/keys.ts).
disk_of() { [ -f "$root/volumes/$1/opts.json" ] && grep -oE '[0-9a-f-]{13}-8d15-be17-[0-9a-f]{12}' "$root/volumes/$1/opts.json"; }
has_disk() { [ -f "$root/volumes/$1/opts.json" ] && [ -b "/dev/disk/by-uuid/$(disk_of "$1")" ]; }
# mount_disk KEY: Docker mounts a disk only while a task runs, so belt has a mount of its own. One kernel can share it.
disks=/run/belt-disks
# Without -w, mount falls back to read-only while udev has such a mount, and that would block Docker's mount for good.
mount_disk() {
  if mountpoint -q "$disks/$1"; then
    [ -w "$disks/$1" ] && return
    umount "$disks/$1" || return 1
  fi
  mkdir -p "$disks/$1" && chmod 700 "$disks" || return 1
  for _ in $(seq 50); do
    refusal=$(mount -w -t ext4 "/dev/disk/by-uuid/$1" "$disks/$1" 2>&1) && return
    [ -b "/dev/disk/by-uuid/$1" ] || break
    sleep 0.2
  done
  printf '%s\n' "$refusal" >&2
  rmdir "$disks/$1"
  return 1
}
# require_disk VOLUME: a disk that cannot be read must not look like an empty volume.
require_disk() { [ -z "$(disk_of "$1")" ] || mount_disk "$(disk_of "$1")" || fail 'its disk cannot be mounted'; }
data_of() {
  case $1 in /*) realpath -m "$1"; return ;; esac
  has_disk "$1" || { realpath -m "$root/volumes/$1/_data"; return; }
  mount_disk "$(disk_of "$1")"
  echo "$disks/$(disk_of "$1")"
}
# is_external VOLUME: whether its files are behind a link or on a disk of their own, so that no rename can replace them.
is_external() { has_disk "$1" || [ -L "$(home "$1")/_data" ] || mountpoint -q "$(home "$1")/_data" || mountpoint -q "$(home "$1")"; }
# mount_points PID: those that the process sees. The kernel writes spaces and backslashes in octal.
mount_points() { cut -d ' ' -f 5 "/proc/$1/mountinfo" | sed 's/\\040/ /g; s/\\011/\t/g; s/\\134/\\/g'; }
mounts_below() { mount_points self | P=$1/ awk 'index($0, ENVIRON["P"]) == 1'; }

# has_entry PATH TEST...: a directory that cannot be read must not look empty.
has_entry() (
  [ -e "$1" ] || exit 1
  entry=$(find "$@" -print -quit 2>/dev/null) || exit 0
  [ -n "$entry" ]
)
# has_own_data PATH: a new file system, the directories that lead to one, and an interrupted restore do not count.
has_own_data() {
  [ ! -e "$1/.belt-incoming.moving" ] || return 1
  [ ! -f "$1" ] || return 0
  if [ -n "$(mounts_below "$1")" ]; then
    has_entry "$1/" ! -type d
  else
    has_entry "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.belt-incoming*'
  fi
}
has_data() {
  if is_external "$1"; then has_own_data "$(data_of "$1")"; return; fi
  [ -f "$(data_of "$1")" ] || has_entry "$(data_of "$1")" -mindepth 1
}
empty_mark() { echo "$root/belt-empty-$(key_of "$1")"; }
incoming() {
  case $1 in /*) ;; *) is_external "$1" || { echo "$(home "$1")/belt-incoming" && return; } ;; esac
  set -- "$(data_of "$1")"
  if mountpoint -q "$1"; then printf '%s\n' "$1/.belt-incoming"; else printf '%s\n' "$1.belt-incoming"; fi
}
# flush NAME: writes its file systems to disk. A mount below it may be a socket, which cannot be flushed.
flush() {
  mounts_below "$(data_of "$1")" | xargs -r -d '\n' sync -f 2>/dev/null
  sync -f "$(data_of "$1")"
}
free_kb() { df -Pk "$1" | awk 'NR == 2 { print $4 }'; }
exists() { [ -d "$(home "$1")" ]; }
used_kb() { du -sk "$1" 2>/dev/null | cut -f 1 | grep . || echo 0; }
# rsync writes in blocks of 1 kB with --sparse, so only a volume with a sparse file gets that flag.
sparse_flag() { find "$(data_of "$1")" -type f -size +4k -printf '%S\n' 2>/dev/null | awk '$1 < 1 { print "--sparse"; exit }'; }
# The login's profile may have printed something before this line.
ready() { echo belt-ready; }

# lock NAME: waits for what an earlier, killed command may have left running.
lock() {
  exec 9>>"/run/belt-volume-$1.lock"
  flock -w 120 9 || fail "another volume $1 is in progress" 75
}

# require_space KB [PATH]: keeps 64 MB free for Docker and the agent.
require_space() {
  free=$(free_kb "${2:-$root/volumes}")
  [ "$free" -ge $(($1 + 65536)) ] || fail "the disk has $((free / 1024)) MB free, and $(($1 / 1024 + 64)) MB are required" 73
}

# within PATH: reads lines of a name and a path, and prints the names whose path is PATH or below it, also through links.
within() (
  lines=$(grep ' /') || exit 0
  # A network mount that does not respond would block realpath.
  { printf '%s\n' "$lines" && printf '%s\n' "$lines" | cut -d ' ' -f 2- | timeout 5 xargs -d '\n' realpath -m; } |
    GIVEN=$1/ REAL=$(data_of "$1")/ awk '
      /^\// { if (index($0 "/", ENVIRON["REAL"]) == 1) print names[NR - count]; next }
      { names[++count] = $1; if (index($0 "/", $1 " " ENVIRON["GIVEN"]) == 1) print $1 }'
)

# users_of NAME...: the running containers that mount one of the volumes, or can write to one of the paths.
users_of() {
  for one; do
    case $one in
      /*)
        ids=$(docker ps -q --filter status=running) || echo unknown
        [ -z "$ids" ] || docker inspect --format \
          '{{$id := .Id}}{{range .Mounts}}{{if .RW}}{{printf "%.12s %s\n" $id .Source}}{{end -}}{{end -}}' $ids 2>/dev/null |
          within "$one"
        names=$(docker volume ls -q) || echo unknown
        names=$(printf %s "$names" | xargs -r docker volume inspect --format '{{.Name}} {{index .Options "device"}}' 2>/dev/null |
          within "$one") ;;
      *) names=$one ;;
    esac
    for name in $names; do docker ps -q --filter "volume=$name" --filter status=running || echo unknown; done
  done | sort -u
}

# A pause sets a container's status to unhealthy without an event. If no later check passes, the status never changes
# again, so Swarm would keep the failed task. This ends such a task after its own number of retries, as Swarm would.
watch_health='
for _ in $(seq 1800); do
  sleep 2
  set -- $(docker inspect --format "{{.State.Status}} {{.State.Health.Status}} {{.State.Health.FailingStreak}} {{or .Config.Healthcheck.Retries 3}}" "$0")
  [ "$1" != paused ] || continue
  [ "$1 $2" = "running unhealthy" ] || exit 0
  [ "$3" -lt "$4" ] || exec docker kill "$0"
done'

# pause_containers ID...
pause_containers() {
  [ $# -gt 0 ] || return 0
  healthy=$(docker ps -q --filter health=healthy --filter label=com.docker.swarm.task.id $(printf -- '--filter id=%s ' "$@"))
  docker pause "$@" >/dev/null || return 1
  for id in $healthy; do setsid sh -c "$watch_health" "$id" </dev/null >/dev/null 2>&1 8>&- 9>&- & done
}

describe_node() {
  ready
  timeout 30 docker info --format '{{.Swarm.NodeAddr}} {{.Swarm.ControlAvailable}} {{.DockerRootDir}}' || fail 'Docker is not responding'
  command -v rsync || echo
  restic version 2>/dev/null
  echo "machine $(uname -m)"
  [ ! -e /sys/fs/selinux/enforce ] || echo selinux
}

# describe VOLUME: whether it has data and where an external volume has it, its definition, and the containers that mount it.
describe() {
  ready
  if has_data "$1"; then printf data; else printf empty; fi
  if is_external "$1"; then printf ' ' && data_of "$1"; else echo; fi
  names=$(docker volume ls -q) || exit 1
  if echo "$names" | grep -qxF -e "$1"; then docker volume inspect --format '{{json .}}' "$1" || exit 1; else echo null; fi
  docker ps -a --filter "volume=$1" --format '{{.Names}} {{.Label "com.docker.swarm.service.name"}}'
  docker ps -a --filter "volume=$1" --filter status=exited --filter label=com.docker.compose.oneoff --format 'stopped: {{.Names}}'
}

size() {
  ready
  if [ "$2" = _data ]; then used_kb "$(data_of "$1")/"; else used_kb "$(home "$1")/$2/"; fi
}

# require_renamable PATH: a rename would take along the mounts below the path, and fails if that is immutable.
require_renamable() {
  nested=$(mounts_below "$1" | head -n 1)
  [ -z "$nested" ] || fail "$nested is a mount point inside the data. Unmount it first, or restore a backup with --as." 77
  require_mutable -d "$1" "${1%/*}/"
}

# require_mutable FLAGS PATH...
require_mutable() {
  fixed=$(lsattr "$@" 2>/dev/null | sed -n 's|^[-a-zA-Z]*[ia][-a-zA-Z]* /|/|p' | head -n 1)
  [ -z "$fixed" ] || fail "$fixed is immutable or append-only. Change that with chattr first." 77
}

# require_removable VOLUME: Docker would delete the other files, and then fail at an immutable one.
require_removable() { [ -L "$(home "$1")/_data" ] || require_mutable -Ra "$(home "$1")/_data"; }

# prepare VOLUME KB [LABEL...]: creates the empty volume, and checks that the data will fit.
prepare() {
  volume=$1 kb=$2
  shift 2
  ! is_external "$volume" || fail "$(home "$volume")/_data is a link or a mount point. Restore a backup there instead." 77
  [ -z "$(disk_of "$volume")" ] || remove "$volume"
  require_renamable "$(data_of "$volume")"
  require_space $((kb - $(used_kb "$(home "$volume")/belt-incoming")))
  for label; do set -- "$@" --label "$label" && shift; done
  docker volume create "$@" "$volume" >/dev/null || exit 1
  mkdir -p "$(home "$volume")/belt-incoming"
}

discard() {
  lock transfer
  rm -rf "$(incoming "$1")"
}

# await_idle VOLUME SECONDS: waits until no container that mounts the volume runs.
await_idle() {
  deadline=$(($(date +%s) + $2))
  while :; do
    users=$(docker ps --filter "volume=$1" --format '{{.Names}}') || exit 1
    [ -n "$users" ] || return 0
    [ "$(date +%s)" -lt "$deadline" ] || fail "it is still used by container $(echo "$users" | head -n 1)" 75
    sleep 0.1
  done
}

# drop_link VOLUME: Docker cannot remove a volume whose `_data` is a link. The files behind the link stay.
drop_link() { [ ! -L "$(home "$1")/_data" ] || { rm "$(home "$1")/_data" && mkdir "$(home "$1")/_data"; }; }

# set_aside VOLUME NAME: renames the data into another volume, where no service can start on it. Only the source of a
# move is disposable, because a verified copy of it exists. The rename fails if NAME has data.
set_aside() {
  ! has_disk "$1" || fail 'it is on a cloud disk' 77
  has_data "$1" || return 0
  case $2 in *.moved) kind=disposable ;; *) kind=superseded ;; esac
  if [ "$kind" = disposable ] && exists "$2"; then
    [ "$(docker volume inspect --format '{{index .Labels "belt.data"}}' "$2")" = disposable ] || fail "volume $2 already exists"
    drop_link "$2" && docker volume rm "$2" >/dev/null || exit 1
  fi
  docker volume create --label "belt.data=$kind" "$2" >/dev/null || exit 1
  [ ! -L "$(home "$1")/_data" ] || rmdir "$(home "$2")/_data" || exit 1
  mv -T "$(home "$1")/_data" "$(home "$2")/_data" || exit 1
  sync "$(home "$1")" "$(home "$2")"
}

# activate VOLUME [NAME]: the rename fails if the volume has data, unless that is set aside as NAME first.
activate() {
  lock transfer
  await_idle "$1" 0
  [ -d "$(home "$1")/belt-incoming" ] || fail 'the copy is missing'
  sync -f "$(home "$1")" || fail 'failed to write the copy to disk' 73
  [ -z "${2-}" ] || set_aside "$1" "$2"
  mv -T "$(home "$1")/belt-incoming" "$(home "$1")/_data" || exit 1
  rm -f "$(empty_mark "$1")"
  sync "$(home "$1")" "$root"
}

# remove VOLUME: Docker refuses while the container of an ended task exists, and Swarm may be removing that right now.
remove() {
  await_idle "$1" 0
  ! mountpoint -q "$(home "$1")/_data" || [ -L "$(home "$1")/_data" ] || fail 'it is a mount point. Unmount it first.' 77
  require_removable "$1"
  drop_link "$1" || exit 1
  for _ in $(seq 50); do
    exists "$1" || return 0
    docker ps -aq --filter "volume=$1" --filter label=com.docker.swarm.service.name | xargs -r docker rm >/dev/null 2>&1
    why=$(docker volume rm "$1" 2>&1) && return 0
    sleep 0.2
  done
  fail "$why" 75
}

# carry ANONYMOUS VOLUME NAME: a mount follows its directory through a rename, so a running container keeps writing to
# the data. Docker later deletes only the empty directory that is left behind.
carry() {
  lock transfer
  exists "$1" || fail 'the task has ended'
  if [ -d "$(home "$1")/_data" ] && [ ! -e "$(home "$1")/belt-carried" ]; then
    has_data "$1" || ! has_data "$2" || return 0
    await_idle "$2" 0
    docker volume create "$2" >/dev/null || exit 1
    set_aside "$2" "$3"
    mv -T "$(home "$1")/_data" "$(home "$2")/_data" || exit 1
  fi
  touch "$(home "$1")/belt-carried" && mkdir -p "$(home "$1")/_data" || exit 1
  sync "$(home "$1")" "$(home "$2")"
}

# carry_back ANONYMOUS VOLUME: undoes `carry`, also an interrupted one, for a container that starts again.
carry_back() {
  lock transfer
  exists "$1" || return 0
  [ -e "$(home "$1")/belt-carried" ] || [ ! -d "$(home "$1")/_data" ] || return 0
  if ! has_data "$1" && [ -d "$(home "$2")/_data" ]; then
    await_idle "$2" 0
    mv -T "$(home "$2")/_data" "$(home "$1")/_data" || exit 1
  fi
  if exists "$2"; then mkdir -p "$(home "$2")/_data" || exit 1; fi
  mkdir -p "$(home "$1")/_data" && rm -f "$(home "$1")/belt-carried" && sync -f "$(home "$1")" || exit 1
}

# retire VOLUME NAME
retire() {
  await_idle "$1" 0
  set_aside "$1" "$2"
  remove "$1"
}
