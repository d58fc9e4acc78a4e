# Installs the wanted packages and what Docker Engine requires. Follows apt-tools.sh.
if [ -n "$repository" ] && ! offered docker-ce; then
  # Remove the repository again if it has no packages for this system. Otherwise every later update would fail.
  added=$R/etc/apt/sources.list.d/docker.list
  [ ! -e "$added" ] || added=
  docker_source "$R/etc/apt"
  apt install -y --no-install-recommends $(missing ca-certificates) || :
  update
  offered docker-ce || { rm -f "$added"; explain; }
fi
set --
for package in $wanted; do
  case $package in
  docker*) exact=${version:+$(named "$package")} && set -- "$@" "$package${version:+=${exact:-$version}}" ;;
  *) set -- "$@" "$package" ;;
  esac
done
# The client is a separate package on Debian 13 and newer Ubuntu.
if [ -n "$client" ] && offered "$client"; then set -- "$@" "$client"; fi
# Docker only recommends apparmor, and applies no profile without it.
if [ "$current" = engine ] && grep -qs Y "$R/sys/module/apparmor/parameters/enabled" && offered apparmor; then
  set -- "$@" $(missing apparmor)
fi
apt install -y --no-install-recommends "$@" $(missing iptables ca-certificates) || explain
# Unattended upgrades would restart all engines in one night. belt upgrades them node by node instead.
(umask 022 && mkdir -p "$R/etc/apt/apt.conf.d" &&
  echo 'Unattended-Upgrade::Package-Blacklist { "docker"; "containerd"; "runc"; };' >"$R/etc/apt/apt.conf.d/52belt-engine")
