# Finds the files that a move has to compare while its services are stopped. All others were compared beforehand, and
# have kept their inode and ctime since. No program can set a ctime. If anything here fails, all files are compared.

# A file that changed within this many seconds may be in the middle of a write, or change again within one clock tick.
settle_seconds=10
notes_of() { echo "$(home "$1")/belt-changes"; }
# The lists have a name on each line, and rsync escapes these characters.
odd_names='*[[:cntrl:]\\]*'

# inventory FILE [TEST...]: lists the identity of the directories and files below the current directory.
inventory() {
  list=$1
  shift
  find . \( -type d -o -type f -links 1 \) ! -path "$odd_names" "$@" -printf '%p\t%D %y %i %C@\n' >"$list"
  found=$?
  sort_list "$list" && return "$found"
}
sort_list() { sort -S 16M -T "${1%/*}" -o "$1" "$1"; }

# mark VOLUME: call it before the comparison.
mark() (
  export LC_ALL=C
  notes=$(notes_of "$1")
  rm -rf "$notes" && cd "$(data_of "$1")" || exit 1
  # These file systems write-protect a mapped page when they flush it, so the next write to it changes the ctime.
  case $(stat -f -c %T .) in ext2/ext3 | xfs | btrfs) ;; *) exit 1 ;; esac
  # The lists must not fill the disk of a running service.
  [ "$(free_kb .)" -ge $((65536 + $(find . -printf . 2>/dev/null | wc -c))) ] && mkdir "$notes" || exit 1
  # Files may vanish meanwhile. One that is not listed counts as changed.
  inventory "$notes/before" ! -newerct "$settle_seconds seconds ago" 2>/dev/null
  sync -f .
)

# note_equal VOLUME: keeps the names of the files that rsync has listed as equal.
note_equal() (
  export LC_ALL=C
  cd "$(notes_of "$1")" || exit 1
  sed -n 's|^\.f  *:\(.*\)/$|./\1\tequal|p' compared >equal.new && rm compared && sort_list ./equal.new && mv equal.new equal
)

# list_changes VOLUME: writes the file `changed`, for rsync's --files-from.
list_changes() (
  export LC_ALL=C
  notes=$(notes_of "$1") tab=$(printf '\t')
  [ -f "$notes/equal" ] && cd "$(data_of "$1")" && inventory "$notes/now" &&
    join -t "$tab" -a 1 "$notes/now" "$notes/before" >"$notes/both" &&
    join -t "$tab" -a 1 "$notes/both" "$notes/equal" >"$notes/now" || exit 1
  # A rename changes a directory and its parent, but not the files in it. rsync may have seen others in their place.
  awk -F '\t' -v device="$(stat -c %d .) " '
    { parent = $1; sub("/[^/]*$", "", parent); differs = $2 != $3 || index($2, device) != 1 }
    $2 ~ / d / {
      if ((parent in moved) || (differs && (parent in changed))) moved[$1] = 1
      if (differs) changed[$1] = 1
      next
    }
    differs || $4 != "equal" || (parent in moved) { print $1 }' "$notes/now" >"$notes/both" &&
    tr '\n' '\0' <"$notes/both" >"$notes/changed" &&
    find . -mindepth 1 \( ! -type f -o ! -links 1 -o -path "$odd_names" \) -print0 >>"$notes/changed"
)

# prepare_pass VOLUME PASS: runs before the pass, because the receiver waits only a few seconds for its connection.
prepare_pass() {
  notes=$(notes_of "$1")
  if [ "$2" = precheck ]; then mark "$1" && touch "$notes/compared"; else list_changes "$1"; fi || rm -rf "$notes"
}
