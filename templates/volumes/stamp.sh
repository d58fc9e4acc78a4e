# The stamp of a copy (src/planning/backups/history.ts). It is never among the application's files.
# A node keeps the stamps of its own copies in one directory. A disk has its stamp in the first 1,024 bytes of its device,
# which ext4 leaves to a boot loader.
stamps=$root/belt-stamps

# write_stamp NAME TEXT: the copy is current now, so a later restore must not take its files for those of a stray task.
write_stamp() {
  rm -f "$(empty_mark "$1")" || exit 1
  file=$stamps/$(key_of "$1")
  mkdir -p "$stamps" && printf '%s\n' "$2" >"$file.new" && sync "$file.new" && mv "$file.new" "$file" && sync "$stamps"
}

read_stamps() {
  ready
  for name; do [ ! -f "$stamps/$(key_of "$name")" ] || head -c 8192 "$stamps/$(key_of "$name")" || exit 1; done
}

# write_disk_stamp KEY VOLUME TEXT: some kernels refuse writes to a mounted device. Requires disk.sh.
write_disk_stamp() {
  device=/dev/disk/by-uuid/$1
  [ -b "$device" ] || fail 'its device is missing'
  sectors=$(printf '%-1023.1023s' "$3")
  [ "$(head -c 1023 "$device" | tr -d '\000')" != "$sectors" ] || return 0

  [ "$(disk_of "$2")" != "$1" ] || await_idle "$2" 0
  unmount_disk "$1"
  printf '%s\n' "$sectors" | dd of="$device" bs=1024 count=1 iflag=fullblock conv=nocreat,notrunc,fsync status=none
}

# read_disk_stamp KEY: the first line has the time of the last writable mount, which ext4 keeps in its superblock.
read_disk_stamp() {
  ready
  od -An -tu4 -j 1068 -N 4 "/dev/disk/by-uuid/$1" && head -c 1024 "/dev/disk/by-uuid/$1" | tr -d '\000'
}
