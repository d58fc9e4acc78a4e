# containerd and runc, which automatic updates skip. `look` prints those that are outdated; `update` patches them. Neither changes the engine's package.
act={{act}}
log=/var/lib/belt/packages.log
# replaced UNIT: whether the service still runs a program that a package has replaced.
replaced() { readlink "/proc/$(systemctl show -p MainPID --value "$1" 2>/dev/null)/exe" 2>/dev/null | grep -q ' (deleted)$'; }
# include system/package-checks.sh
if command -v apt-get >/dev/null 2>&1; then
  patch() { apt-get -q -y --no-remove -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=600 install --only-upgrade "$@"; }
  outdated() {
    for one in containerd containerd.io runc; do
      dpkg-query -W -f='${Status}' "$one" 2>/dev/null | grep -qx 'install ok installed' || continue
      # apt refuses a held package, and a patch that would remove the engine. Only a damaged system is an error.
      if ! changes=$(patch -s "$one" 2>/dev/null </dev/null); then
        changes=$(apt-get -q -s check 2>&1) || apt_errors "$changes" || return 1
        continue
      fi
      case $changes in *"Inst docker"*) ;; *"Inst $one ["*) echo "$one" ;; esac
    done
  }
elif command -v dnf >/dev/null 2>&1; then
  patch() { strict_dnf upgrade --exclude='docker*,moby*' "$@"; }
  outdated() {
    names=$(dnf_updates) || return 1
    printf '%s\n' "$names" | awk '{ sub(/\.[^.]*$/, "") } /^(containerd|containerd\.io|runc)$/'
  }
else
  outdated() { :; }
fi
names=$(outdated) || exit 1
set -- $names
if [ "$act" = update ]; then
  [ $# = 0 ] || patch "$@" >>"$log" 2>&1 </dev/null || { tail -n 3 "$log" >&2; exit 1; }
  if replaced containerd; then systemctl restart containerd || exit 1; fi
else
  for one; do echo "outdated $one"; done
  # An interrupted upgrade leaves new packages and old processes.
  if replaced containerd; then echo 'outdated containerd'; fi
  if replaced docker; then echo 'replaced yes'; fi
fi
