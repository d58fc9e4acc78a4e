# On a dnf host: prints which engine is installed and which versions its repositories offer. Changes no package.
# include system/package-checks.sh
require_dnf_source || exit 1
has=
for one in docker moby-engine docker-ce; do if rpm -q "$one" >/dev/null 2>&1; then has=$one; fi; done
# The configured source; empty: whichever is installed. Sources are not exchanged on these hosts.
case {{package}}:$has in
  docker-ce:*) package=docker-ce ;;
  docker.io:docker-ce | *:) package=moby-engine ;;
  *) package=$has ;;
esac
installed=
[ "$package" != "$has" ] || installed=$(rpm -q --qf '%{VERSION}-%{RELEASE}' "$package")
echo "package $package"
echo "installed $installed"
echo "running $(docker version --format '{{.Server.Version}}' 2>/dev/null)"
offered=$(strict_dnf --refresh repoquery --qf '%{version}-%{release}\n' "$package") || exit 1
printf '%s\n' "$installed" "$offered" | grep '^[0-9]' | sort -rV | sed 's/^/offered /'
