# shellcheck shell=sh
# Functions that ask apt or dnf about updates. They fail with its errors, because an old list looks like "no updates".

# apt_errors OUTPUT: prints apt's errors, or else its last lines, and fails. belt joins them with its own punctuation.
apt_errors() {
  { printf '%s\n' "$1" | grep '^E: ' || printf '%s\n' "$1" | tail -n 3; } | head -n 3 | sed 's/[:. ]*$//' >&2
  return 1
}

# no_source PROGRAM: exits with an error. Without a source, a check succeeds and finds no updates.
no_source() {
  echo "$1 has no package source" >&2
  exit 1
}

# refresh_apt OPTION…: by default, apt only warns about an unreachable mirror. It never waits for the lock of its lists.
# The timeout ends a download that belt no longer waits for.
refresh_apt() (
  sources=$(apt-get "$@" indextargets --no-release-info 2>&1 </dev/null) || apt_errors "$sources" || exit 1
  case $sources in *'Identifier: Packages'*) ;; *) no_source apt ;; esac

  for _ in $(seq 120); do
    output=$(timeout 300 apt-get -q -o APT::Update::Error-Mode=any "$@" update 2>&1 </dev/null) && exit 0
    case $output in *'Could not get lock'*) sleep 2 ;; *) break ;; esac
  done
  apt_errors "$output"
)

# Fedora and many third parties configure dnf to skip a repository that is unreachable.
strict_dnf() { dnf -q -y '--setopt=*.skip_if_unavailable=False' ${release:+"$release"} "$@" </dev/null; }

require_dnf_source() (
  sources=$(LC_ALL=C strict_dnf repolist) || exit 1
  printf '%s\n' "$sources" | grep -qvE '^(repo id |$)' || no_source dnf
)

# dnf_updates OPTION…: prints NAME.ARCH of each outdated package. dnf exits with 100 if there are any.
dnf_updates() (
  output=$(strict_dnf "$@" check-update) || [ $? = 100 ] || exit 1
  # dnf wraps the line after a long name, and lists obsoleted packages at the end.
  printf '%s\n' "$output" | awk '/^Obsoleting/ { exit } /^[^ ]+\.[a-z0-9_]+( |$)/ { print $1 }'
)
