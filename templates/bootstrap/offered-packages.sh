# Reports the packages that the host neither has nor can get. It installs nothing, and leaves apt's lists as they are.
report_unavailable() (
  set +e
  use_proxy
  if [ -n {{proxy}} ]; then export http_proxy={{proxy}} https_proxy={{proxy}} no_proxy={{direct}}; fi
  packages={{packages}}

  if ! command -v apt-get >/dev/null 2>&1; then
    for one in $packages; do
      "$(command -v dnf || echo yum)" -q -y list "$one" >/dev/null 2>&1 || say unavailable "$one"
    done
    exit 0
  fi

  lists=
  for one in $packages; do
    if dpkg-query -W -f '${Status}' "$one" 2>/dev/null | grep -q ' installed$'; then continue; fi
    # A package in apt's cache requires no download.
    if uris=$(apt-get -qq --print-uris --no-install-recommends install "$one" 2>/dev/null) && [ -z "$uris" ]; then continue; fi

    # The host's own lists may be empty, or come from a mirror that is gone.
    if [ -z "$lists" ]; then
      lists=$(mktemp -d) || exit 0
      mkdir "$lists/partial" && chmod 755 "$lists"
      with_lists apt-get -q -o Acquire::Languages=none update >/dev/null 2>&1
    fi
    with_lists apt-cache policy "$one" 2>/dev/null | grep -q 'Candidate: [0-9]' || say unavailable "$one"
  done
  [ -z "$lists" ] || rm -rf "$lists"
)
with_lists() { LC_ALL=C "$@" -o "Dir::State::Lists=$lists" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=; }
report_unavailable </dev/null
say checked
