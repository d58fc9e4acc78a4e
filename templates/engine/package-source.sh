# shellcheck shell=sh
# Prints the source of the installed engine, as the setting `engine` names it. Prints nothing if there is no other to choose.
is_installed() { dpkg-query -W -f '${Status}' "$1" 2>/dev/null | grep -q 'ok installed'; }
if is_installed docker-ce; then
  echo 'belt: source docker-ce'
  LC_ALL=C apt-cache policy docker.io | sed -n 's/^ *Candidate: \([0-9][0-9]*\)\..*/belt: distribution \1/p'
elif is_installed docker.io || rpm -q moby-engine >/dev/null 2>&1; then
  echo 'belt: source docker'
fi
