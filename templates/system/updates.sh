# Prints the number of outdated packages, excluding the engine's, and whether a reboot is required. With `update`,
# upgrades the packages first.
act={{act}}
engine='^(docker|moby|containerd|runc)'
log=/var/lib/belt/packages.log
fail() { tail -n 3 "$log" >&2; exit 1; }
# include system/package-checks.sh
if command -v apt-get >/dev/null 2>&1; then
  apt() { apt-get -q --no-remove -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=600 "$@" </dev/null; }
  # Excludes held packages. Also excludes new packages, which have no installed version and may be for a newer engine.
  updates() {
    changes=$(apt -s upgrade --with-new-pkgs 2>&1) || apt_errors "$changes" || return 1
    printf '%s\n' "$changes" | sed -n 's/^Inst \([^ ]*\) \[.*/\1/p'
  }
  refresh_apt || exit 1
  if [ "$act" = update ]; then
    names=$(updates) || exit 1
    set -- $(printf %s "$names" | grep -vE "$engine")
    [ $# = 0 ] || apt -y install --only-upgrade "$@" >"$log" 2>&1 || fail
  fi
elif command -v dnf >/dev/null 2>&1; then
  updates() { dnf_updates --refresh; }
  require_dnf_source || exit 1
  if [ "$act" = update ]; then strict_dnf upgrade --exclude='docker*,moby*,containerd*,runc*' >"$log" 2>&1 || fail; fi
else
  echo 'packager other'
  exit 0
fi
names=$(updates) || exit 1
echo "old $(printf %s "$names" | grep -cvE "$engine")"
if [ -e /run/reboot-required ]; then echo 'restart yes'
# needs-restarting also fails if its plugin is missing, so check for the plugin first.
elif command -v dnf >/dev/null 2>&1 && dnf -q needs-restarting --help >/dev/null 2>&1 && ! dnf -q needs-restarting -r >/dev/null 2>&1; then echo 'restart yes'; fi
exit 0
