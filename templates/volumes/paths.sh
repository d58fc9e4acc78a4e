# Bind mounts, and volumes that are bound to a path of the host.

# has_own_data PATH: a new file system, or an interrupted restore, does not count.
has_own_data() {
  [ ! -e "$1/.belt-incoming.moving" ] || return 1
  [ -f "$1" ] || [ -n "$(find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.belt-incoming*' -print -quit 2>/dev/null)" ]
}

# probe NAME: its kind and size in kB, its definition as a volume, and the mounts of a container that uses it.
probe() {
  definition=null mounts=null data=$(data_of "$1")
  case $1 in
    /*) ;;
    *) definition=$(docker volume inspect --format '{{json .}}' "$1") || exit 1 ;;
  esac
  if [ ${#1} = 64 ]; then mounts=$(users_of "$1" | head -n 1 | xargs -r docker inspect --format '{{json .Mounts}}'); fi
  if [ -f "$data" ]; then kind='file'; elif has_own_data "$data"; then kind=data; elif [ -d "$data" ]; then kind=empty; else kind=absent; fi
  ready
  printf '{"kind":"%s","kb":%s,"definition":%s,"mounts":%s}\n' "$kind" "$(used_kb "$data")" "$definition" "${mounts:-null}"
}

# mark_empty NAME TAKEN ROLE: prints `empty` if it had no data before this engine got a restored swarm. The mark serves a
# rerun, and lasts until a copy is activated, or until an operator has started a service without one. TAKEN is the
# backup's time in seconds: an older mark belongs to an earlier disaster, and the cluster has run since.
mark_empty() {
  mark=$(empty_mark "$1")
  state=$(timeout 30 docker info --format '{{.Swarm.LocalNodeState}}') || fail 'Docker is not responding'
  if [ "$state" = inactive ]; then
    if has_own_data "$(data_of "$1")" || [ -n "$(users_of "$1")" ]; then rm -f "$mark"; else touch "$mark"; fi || exit 1
    sync "$root"
  elif [ "${3-}" = survivor ] && ! has_own_data "$(data_of "$1")" && [ -z "$(users_of "$1")" ]; then
    touch "$mark" && sync "$root" || exit 1
  elif [ -e "$mark" ] && [ "$(stat -c %Y "$mark")" -lt "$2" ]; then
    rm "$mark" || exit 1
  elif [ "${3-}" != survivor ] && grep -qs '^done ' "$root/swarm/belt-restored" && [ -n "$(users_of "$1")" ]; then
    [ "$(timeout 30 docker node inspect --format '{{.Spec.Availability}}' self)" = drain ] || rm -f "$mark"
  fi
  ready
  [ ! -e "$mark" ] || echo empty
}

# prepare_path PATH KB
prepare_path() {
  ! mountpoint -q "$1" || ! has_own_data "$1" || fail 'it is a mount point with data. Move that data away first, or restore with --as.'
  folder=$(incoming "$1")
  mkdir -p "${folder%/*}/" && rm -rf "$folder" "$folder.part" || exit 1
  require_space "$2" "${folder%/*}/"
}

# activate_path PATH KIND KEEP SECONDS: existing data is renamed to KEEP. Without KEEP, it is an error.
activate_path() {
  lock transfer
  data=$(data_of "$1") folder=$(incoming "$1") deadline=$(($(date +%s) + $4))
  while [ -n "$(users_of "$1")" ]; do
    [ "$(date +%s)" -lt "$deadline" ] || fail 'it is still used by a container' 75
    sleep 0.2
  done
  sync -f "$folder" || fail 'failed to write the copy to disk' 73
  if has_own_data "$data"; then
    [ -n "$3" ] && [ ! -e "$3" ] || fail 'it has data'
    ! mountpoint -q "$data" || fail 'it is a mount point with data. Move that data away first.'
    mv -T "$data" "$3" || exit 1
  fi
  if [ "$2" = file ]; then
    mv -T "$folder/file" "$data" && rmdir "$folder"
  elif mountpoint -q "$data"; then
    # A mount point cannot be replaced in one rename. Until the marker is gone, its entries are those of a restore.
    touch "$folder.moving" && rm -rf "$folder/lost+found" &&
      find "$data" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.belt-incoming*' -exec rm -rf {} + &&
      find "$folder" -mindepth 1 -maxdepth 1 -exec mv -t "$data" {} + &&
      chown --reference="$folder" "$data" && chmod --reference="$folder" "$data" && rmdir "$folder" && rm "$folder.moving"
  else
    mv -T "$folder" "$data"
  fi || exit 1
  rm -f "$(empty_mark "$1")"
  sync -f "$data"
}
