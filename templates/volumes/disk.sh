# Cloud disks. KEY is the UUID of a disk's file system, and each PATH is a name under which its device may appear.
# The file system gets this label once it has a volume's complete data. From then on, belt never fills it again.
complete=belt-data

field_of() { blkid -p -o value -s "$1" "$2"; }

# find_device PATH...: blkid cannot tell a blank device from one that has not appeared yet, so this reads from it.
find_device() {
  for _ in $(seq 300); do
    for device; do [ -b "$device" ] && [ "$(head -c 4096 "$device" 2>/dev/null | wc -c)" = 4096 ] && return 0; done
    sleep 0.2
  done
  fail "its device has not appeared at $*"
}

# open_disk KEY PATH...: waits for udev's link, and prints whether the disk is complete. A blank device has no such link.
open_disk() {
  if [ $# -gt 1 ]; then
    (shift && find_device "$@" && { blkid -p "$device" >/dev/null; [ $? = 2 ]; }) && ready && return
  fi

  find_device "/dev/disk/by-uuid/$1"
  # A udev rule on DigitalOcean's images mounts each new device for a moment.
  udevadm settle --timeout=10 2>/dev/null
  [ "$(field_of UUID "$device")" = "$1" ] || fail "$device has another file system" 77
  ready
  [ "$(field_of LABEL "$device")" != "$complete" ] || echo complete
}

# format_disk KEY PATH...: does nothing if an earlier call has succeeded.
format_disk() {
  lock disk
  key=$1
  shift
  find_device "$@"
  [ "$(field_of UUID "$device")" != "$key" ] || return 0

  blkid -p "$device" >&2
  [ $? = 2 ] || fail "$device is not blank" 77
  mkfs.ext4 -q -m 0 -E nodiscard -U "$key" "$device" </dev/null || exit 1
  udevadm trigger --action=change "$(realpath "$device")" 2>/dev/null || :
}

# clear_disk KEY KB: empties an incomplete disk for KB of data. With `lost+found`, Docker would not copy the image's files
# and owner into the volume, and PostgreSQL would refuse to initialize it.
clear_disk() {
  lock transfer
  state=$(open_disk "$1") || exit
  case $state in *complete) fail 'it has data' 77 ;; esac
  mount_disk "$1" && find "$disks/$1" -xdev -mindepth 1 -delete || exit 1
  require_space "$2" "$disks/$1"
}

# unmount_disk KEY: the kernel lists a file system for as long as any mount namespace has it.
unmount_disk() {
  name=$(basename "$(realpath -m "/dev/disk/by-uuid/$1")")
  for _ in $(seq 100); do
    umount "$disks/$1" 2>/dev/null
    rmdir "$disks/$1" 2>/dev/null
    [ -e "$disks/$1" ] || [ -e "/sys/fs/ext4/$name" ] || return 0
    sleep 0.2
  done
  fail 'its file system is still in use' 75
}

complete_disk() {
  lock transfer
  unmount_disk "$1"
  e2label "/dev/disk/by-uuid/$1" "$complete"
}

# undefine VOLUME SECONDS: Docker unmounts a disk shortly after the last container has stopped.
undefine() {
  await_idle "$1" "$2"
  for _ in $(seq 100); do
    mountpoint -q "$(home "$1")/_data" || break
    sleep 0.1
  done
  remove "$1"
}

# define_disk KEY VOLUME STACK KEEP SECONDS: the node's own data under that name is kept as the volume KEEP.
define_disk() {
  lock disk
  [ "$(disk_of "$2")" != "$1" ] || return 0
  if [ -n "$(disk_of "$2")" ]; then undefine "$2" "$5"; elif exists "$2"; then await_idle "$2" "$5" && retire "$2" "$4"; fi
  docker volume create --opt type=ext4 --opt "device=/dev/disk/by-uuid/$1" ${3:+--label "com.docker.stack.namespace=$3"} "$2" >/dev/null || exit 1
  [ "$(disk_of "$2")" = "$1" ] || fail 'a task has just created the volume' 75
  sync -f "$root/volumes"
}

# release_disk KEY VOLUME SECONDS: afterwards, nothing on this node has the disk mounted or can mount it by its volume.
release_disk() {
  lock disk
  [ "$(disk_of "$2")" != "$1" ] || undefine "$2" "$3"
  unmount_disk "$1"
}

# grow_disk KEY GB VOLUME SECONDS: most clouds count in GiB, so that size ends the wait early.
grow_disk() {
  lock disk
  find_device "/dev/disk/by-uuid/$1"
  device=$(realpath "$device")
  rescan=/sys/class/block/${device##*/}/device/rescan
  for _ in $(seq 60); do
    [ "$(blockdev --getsize64 "$device")" -lt $(($2 * 1073741824)) ] || break
    [ ! -w "$rescan" ] || echo 1 >"$rescan"
    sleep 1
  done
  [ "$(blockdev --getsize64 "$device")" -ge $(($2 * 1000000000)) ] || fail 'its device has not grown yet'

  if grows_online; then mount_disk "$1" && resize2fs "$device"; return; fi
  await_idle "$3" "$4" && unmount_disk "$1"
  # The output is collected, so that a lost connection cannot interrupt the programs.
  output=$({ e2fsck -fp "$device"; [ $? -le 1 ] && resize2fs "$device"; } 2>&1 </dev/null) || fail "$output"
  mount_disk "$1" || exit 1
  rmdir "$disks/$1/lost+found" 2>/dev/null || :
}

# Growing a mounted file system requires CAP_SYS_RESOURCE, which a machine that is a container may lack.
grows_online() { [ $((0x$(awk '/^CapEff/ { print $2 }' /proc/self/status) >> 24 & 1)) = 1 ]; }
