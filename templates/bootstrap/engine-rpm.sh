# Common functions for dnf, yum and zypper. zypper requires a timeout to wait for its lock.
if command -v zypper >/dev/null 2>&1; then
  packages() (umask 022 && ZYPP_LOCK_TIMEOUT=600 zypper --non-interactive --quiet "$@" >"$log" 2>&1 </dev/null)
  offered() { zypper --non-interactive search --match-exact "$1" >/dev/null 2>&1; }
  named() { :; }
else
  dnf=$(command -v dnf || command -v yum)
  packages() (umask 022 && "$dnf" --assumeyes --quiet "$@" >"$log" 2>&1 </dev/null)
  offered() { "$dnf" --quiet list --available "$1" >/dev/null 2>&1; }
  # named PACKAGE: prints the newest available version that starts with $version (28.5). dnf requires a whole one.
  named() {
    "$dnf" --assumeyes --quiet list --available --showduplicates "$1" 2>/dev/null </dev/null | tr -s ' \n' '\n\n' |
      awk -v want="$version" '{ plain = $0; sub(/^[0-9]+:/, "", plain); rest = substr(plain, length(want) + 1)
        if (index(plain, want) == 1 && rest !~ /^[0-9]/) print }' | sort -V | tail -n 1
  }
fi
added=
if [ -n "$repository" ] && ! offered docker-ce; then
  [ -e "$R/etc/yum.repos.d/docker-ce.repo" ] || added=$R/etc/yum.repos.d/docker-ce.repo
  docker_key "$R/etc/pki/rpm-gpg/docker.asc" "https://download.docker.com/linux/$repository/gpg"
  cat >"$R/etc/yum.repos.d/docker-ce.repo" <<END
[docker-ce-stable]
name=Docker CE Stable
baseurl=https://download.docker.com/linux/$repository/\$releasever/\$basearch/stable
enabled=1
gpgcheck=1
gpgkey=file:///etc/pki/rpm-gpg/docker.asc
END
  chmod 0644 "$R/etc/yum.repos.d/docker-ce.repo"
fi
set --
for package in $wanted; do
  case $package in
  docker* | moby*) exact=${version:+$(named "$package")} && set -- "$@" "$package${version:+-${exact:-$version}}" ;;
  *) set -- "$@" "$package" ;;
  esac
done
if [ -n "$client" ] && offered "$client"; then set -- "$@" "$client"; fi
# Remove the repository again if it has no packages for this system. Otherwise every later update would fail.
packages install "$@" || { rm -f "$added"; grep -v '^$' "$log" | tail -n 3 >&2; exit 1; }
