# Upgrades or downgrades the engine, and ensures that the daemon runs the new version. Only removes the replaced
# packages from another source, and the client if the engine package includes one. Keeps /var/lib/docker.
package={{package}}
version={{version}}
replaces={{goes}}
log=/var/lib/belt/packages.log
with_apt() {
  if [ "$package" = docker-ce ] && [ -z "$(apt-cache madison docker-ce)" ]; then
    docker_source /etc/apt || exit 1
    # Ignore a failing repository of the user's.
    apt-get -q -o DPkg::Lock::Timeout=600 update >/dev/null 2>&1
  fi
  set -- "$package=$version"
  # The client is a separate package on Debian 13 and in Docker's repository.
  for client in docker-cli docker-ce-cli; do
    if apt-cache madison "$client" 2>/dev/null | awk '{ print $3 }' | grep -qxF "$version"; then set -- "$@" "$client=$version"; fi
  done
  change() {
    apt-get -q -y --allow-downgrades -o Dpkg::Options::=--force-confold -o DPkg::Lock::Timeout=600 \
      install --no-install-recommends "$@" >"$log" 2>&1 </dev/null
  }
  if [ -n "$replaces" ] && [ "$package" = docker-ce ]; then set -- "$@" containerd.io; fi
  for one in $replaces; do set -- "$@" "$one-"; done
  removed=$(change -s "$@"; sed -n 's/^Remv \([^ ]*\).*/\1/p' "$log")
  remove=--no-remove
  if [ -n "$removed" ]; then
    others=$(echo "$removed" | grep -vxF "$(printf '%s\n' docker-cli $replaces)")
    if [ -z "$others" ]; then remove=; else echo "apt would have to remove" $others >&2; fi
  fi
  if ! change $remove "$@"; then
    grep '^[WE]: ' "$log" | sort -u | head -n 3 >&2
    exit 1
  fi
  # Debian's package leaves this script behind. A purge, even years later, would run it and wipe the new engine's data.
  [ -z "$replaces" ] || rm -f /var/lib/docker/nuke-graph-directory.sh
}
with_dnf() {
  set -- "$package-$version"
  case $package in docker-ce) client=docker-ce-cli ;; *) client=docker-cli ;; esac
  if [ -n "$(dnf -q -y $release repoquery "$client-$version" 2>/dev/null </dev/null)" ]; then set -- "$@" "$client-$version"; fi
  dnf -q -y $release install "$@" >"$log" 2>&1 </dev/null || { tail -n 3 "$log" >&2; exit 1; }
}
daemon() { systemctl show -p MainPID --value docker 2>/dev/null; }
before=$(daemon)
# A package may restart Docker too, and systemd allows it three starts a minute.
systemctl reset-failed docker.service docker.socket 2>/dev/null
if command -v apt-get >/dev/null 2>&1; then with_apt; else with_dnf; fi
# Debian's and Ubuntu's packages do not restart the daemon, and a new revision reports the same version as the old one.
case $(daemon) in "$before" | 0) systemctl restart docker ;; esac
docker version --format '{{.Server.Version}}'
