# Prints the installed engine and the versions in the machine's repositories. Refreshes the package lists, unless a run
# in the last three minutes did so. Changes nothing else.
command -v apt-get >/dev/null 2>&1 || { echo 'packager other'; exit 0; }
# include system/package-checks.sh
is_installed() { dpkg-query -W -f='${Status}' "$1" 2>/dev/null | grep -q ' installed$'; }
has=
for one in docker.io docker-ce; do if is_installed "$one"; then has=$one; fi; done
# The requested package. If empty, the installed one is used.
package={{package}}
package=${package:-${has:-docker.io}}
read=/var/lib/belt/lists-read
if [ -z "$(find "$read" -mmin -3 2>/dev/null)" ] || [ -n "$(find /etc/apt -newer "$read")" ]; then
  refresh_apt || exit 1
  touch "$read"
fi
echo "package $package"
echo "installed $(dpkg-query -W -f='${Version}' "${has:-$package}" 2>/dev/null)"
echo "running $(docker version --format '{{.Server.Version}}' 2>/dev/null)"
if apt-mark showhold | grep -qx "${has:-$package}"; then echo 'held yes'; fi
# Packages from the two sources contain the same files, so one set replaces the other.
case ${has:-$package}-$package in
  docker.io-docker-ce) set -- docker.io docker-cli containerd runc ;;
  docker-ce-docker.io) set -- docker-ce docker-ce-cli docker-ce-rootless-extras containerd.io ;;
  *) set -- ;;
esac
for one; do if is_installed "$one"; then echo "goes $one"; fi; done
set --
offers() { apt-cache "$@" madison "$package" | awk '{ print "offered " $3 }'; }
if [ "$package" != docker-ce ] || [ -n "$(offers)" ]; then offers; exit 0; fi
# Use temporary package lists, because only an installation adds Docker's repository to the machine's sources.
scratch=$(umask 022 && mktemp -d) && chmod 0755 "$scratch" && (umask 022 && mkdir "$scratch/sources.list.d" "$scratch/lists") || exit 1
trap 'rm -rf "$scratch"' EXIT
docker_source "$scratch" || exit 1
set -- -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$scratch/sources.list.d" -o "Dir::State::Lists=$scratch/lists"
refresh_apt "$@" || exit 1
offers "$@"
