# Updates the package index, and defines the functions that install packages with apt.

# apt COMMAND…: waits while another process holds any of apt's locks. Never removes a package or prompts.
apt() {
  until (umask 022 && apt-get -q --no-remove -o Dpkg::Options::=--force-confold "$@" >"$log.last" 2>&1 </dev/null); do
    if grep -q 'Could not get lock\|Unable to lock\|Unable to acquire the dpkg' "$log.last" &&
      waiting "$(sed -n 's/.*held by process \([0-9]* ([^)]*)\).*/process \1/p' "$log.last" | head -n 1)"; then continue; fi
    cat "$log.last" >>"$log"
    return 1
  done
  cat "$log.last" >>"$log"
}
# missing PACKAGE…: prints the packages that are not installed. Installed packages keep their version.
missing() { for one; do dpkg-query -W -f '${Status}' "$one" 2>/dev/null | grep -q ' installed$' || echo "$one"; done; }
# named PACKAGE: prints the newest available version that equals $version or starts with it (26.1).
named() {
  apt-cache madison "$1" | awk -v want="$version" '{ plain = $3; sub(/^[0-9]+:/, "", plain); rest = substr(plain, length(want) + 1)
    if ($3 == want || (index(plain, want) == 1 && rest !~ /^[0-9]/)) { print $3; exit } }'
}
offered() { apt-cache policy "$1" 2>/dev/null | grep -q 'Candidate: [0-9]'; }

# Prints the packages that apt would have to remove, and apt's warnings and errors. Then exits.
explain() {
  removed=$(sed -n '/will be REMOVED/,/^[^ ]/{/^  /p;}' "$log" | tr -s '\n ' ' ')
  [ -z "$removed" ] || echo "apt would have to remove" $removed >&2
  if grep -q '^[WE]: ' "$log"; then grep '^[WE]: ' "$log" | sort -ru | head -n 3 >&2; else tail -n 3 "$log" >&2; fi
  exit 1
}

# Ignores a failing repository of the user's, because the packages may come from another one.
# One update serves all steps of a bootstrap. Translated descriptions are neither downloaded nor deleted.
update() { apt update -o Acquire::Languages=none -o APT::Get::List-Cleanup=0 || :; }
[ -n "${apt_updated-}" ] || update
apt_updated=1
