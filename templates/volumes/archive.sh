# Backups: a consistent snapshot next to each volume, packed as a tar archive.

# mirror NAME FLAG...: gives up before the copy fills the disk, which the service may be filling too.
mirror() {
  from=$(data_of "$1") to=$(home "$1")/belt-snapshot/
  shift
  if [ -d "$from" ]; then from=$from/; else mkdir -p "$to" && to=${to}file; fi
  timeout "$limit" rsync -aHAXS --numeric-ids --modify-window=-1 "$@" "$from" "$to" &
  copier=$!
  (while kill -0 "$copier"; do [ "$(free_kb "$root/volumes")" -ge 65536 ] || kill "$copier"; sleep 0.1; done) >/dev/null 2>&1 9>&- &
  wait "$copier"
  status=$?
  case $status in 20 | 143) fail 'the disk became too full for the copy' 73 ;; esac
  return "$status"
}

clean_up() {
  [ -z "$paused" ] || docker unpause $paused >/dev/null 2>&1
  echo "$homes" | while read -r one; do rm -rf "$one/belt-snapshot" "$one/belt-stamp" "$one/belt-changed"; done
}

# snapshot PAUSE VOLUME...: copies the volumes as they are at one moment, and keeps the copies until stdin closes.
snapshot() {
  # The first pass gets a week. With a limit of 0, the timeout of Rust coreutils ignores the signal that mirror sends.
  pause=$1 paused='' limit=604800
  shift
  homes=$(for volume; do home "$volume"; done)
  lock backup
  trap clean_up EXIT
  trap 'exit 1' HUP INT TERM PIPE
  clean_up
  kb=0
  for volume; do kb=$((kb + $(used_kb "$(data_of "$volume")"))); done
  require_space "$kb"
  for volume; do
    # After the sync, a write through a memory mapping also changes the file's timestamps.
    [ -e "$(data_of "$volume")" ] && mkdir -p "$(home "$volume")" || fail 'the data no longer exists'
    touch -d '2 seconds ago' "$(home "$volume")/belt-stamp" && flush "$volume" || exit 1
    mirror "$volume"
    case $? in 0 | 24) ;; 23) [ "$pause" = yes ] || exit 1 ;; *) exit 1 ;; esac
  done
  [ "$pause" = no ] || final_pass "$@"
  ready
  cat >/dev/null
}

final_pass() {
  limit=600
  paused=$(users_of "$@")
  if [ -n "$paused" ]; then
    # Even if this script is killed, the lock becomes free and the containers resume.
    setsid flock /run/belt-volume-backup.lock docker unpause $paused </dev/null >/dev/null 2>&1 9>&- &
    pause_containers $paused || exit 1
  fi
  for volume; do
    own=$(home "$volume")
    if [ -f "$(data_of "$volume")" ]; then mirror "$volume" --inplace --ignore-times && continue || exit 1; fi
    # Timestamps are too coarse to prove that a file that was written during the first pass is unchanged.
    (cd "$(data_of "$volume")" && find . -type f -cnewer "$own/belt-stamp" -print0) >"$own/belt-changed" || exit 1
    # Updating in place needs no second copy, but would also change a file that is no longer a hard link in the source.
    [ ! -s "$own/belt-changed" ] || find "$own/belt-snapshot" -type f -links +1 -delete || exit 1
    mirror "$volume" --inplace --ignore-times --force --from0 --files-from="$own/belt-changed" || exit 1
    mirror "$volume" --delete-before || exit 1
  done
  [ -z "$(users_of "$@")" ] || fail 'a container started during the final pass' 75
  [ -z "$paused" ] || docker unpause $paused >/dev/null || exit 1
  paused=''
}

pack() {
  ready
  tar --create --format=posix --sparse --use-compress-program='gzip -1' --numeric-owner --acls --xattrs --xattrs-include='*' \
    --directory "$(home "$1")/belt-snapshot" .
}

unpack() {
  lock transfer
  folder=$(incoming "$1")
  rm -rf "$folder" && mkdir "$folder" || exit 1
  ready
  tar --extract --gzip --same-permissions --numeric-owner --acls --xattrs --xattrs-include='*' --directory "$folder"
}
