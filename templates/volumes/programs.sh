# programs_in PATH: the programs outside containers that have a file below PATH open for writing, and the daemons whose
# working directory is there. An idle PostgreSQL may have no such file open.
programs_in() {
  ready
  own=$(readlink /proc/1/ns/pid)
  find /proc/[0-9]*/fd /proc/[0-9]*/cwd -maxdepth 1 -type l -perm -u+w -printf '%p %l\n' 2>/dev/null |
    REAL=$(data_of "$1")/ awk 'index($0 "/", $1 " " ENVIRON["REAL"]) == 1 { split($1, part, "/"); print part[3], part[4] }' |
    sort -u | while read -r pid use; do
    [ "$(readlink "/proc/$pid/ns/pid")" = "$own" ] || continue
    # After the name come the state, the parent, the process group, the session and the terminal.
    [ "$use" = fd ] || sed 's/.*) //' "/proc/$pid/stat" | awk '{ exit !($2 == 1 && $5 == 0) }' || continue
    tr -c 'A-Za-z0-9.:@\n-' _ <"/proc/$pid/comm"
  done 2>/dev/null | sort -u
}
