# Prints the number of outdated packages, excluding the engine's, and whether a reboot is required. With `update`,
# upgrades the packages first.
act={{act}}
engine='^(docker|moby|containerd|runc)'
log=/var/lib/belt/packages.log
fail() { tail -n 3 "$log" >&2; exit 1; }
if command -v apt-get >/dev/null 2>&1; then
  apt() { apt-get -q --no-remove -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=600 "$@" </dev/null; }
  # Excludes held packages. Also excludes new packages, which have no installed version and may be for a newer engine.
  old() { apt -s upgrade --with-new-pkgs 2>/dev/null | sed -n 's/^Inst \([^ ]*\) \[.*/\1/p' | grep -vE "$engine"; }
  apt update >/dev/null 2>&1
  if [ "$act" = update ]; then
    set -- $(old)
    [ $# = 0 ] || apt -y install --only-upgrade "$@" >"$log" 2>&1 || fail
  fi
elif command -v dnf >/dev/null 2>&1; then
  # dnf wraps the line after a long name, and lists obsoleted packages at the end.
  old() { dnf -q --refresh $release check-update 2>/dev/null | awk '/^Obsoleting/ { exit } /^[^ ]+\.[a-z0-9_]+( |$)/ { print $1 }' | grep -vE "$engine"; }
  if [ "$act" = update ]; then dnf -q -y $release upgrade --exclude='docker*,moby*,containerd*,runc*' >"$log" 2>&1 </dev/null || fail; fi
else
  echo 'packager other'
  exit 0
fi
echo "old $(old | wc -l)"
if [ -e /run/reboot-required ]; then echo 'restart yes'
# needs-restarting also fails if its plugin is missing, so check for the plugin first.
elif command -v dnf >/dev/null 2>&1 && dnf -q needs-restarting --help >/dev/null 2>&1 && ! dnf -q needs-restarting -r >/dev/null 2>&1; then echo 'restart yes'; fi
exit 0
