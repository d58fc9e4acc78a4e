# shellcheck shell=sh disable=SC1083
# Reports belt's rules on a server, and the server's addresses. Changes nothing.
PATH=$PATH:/usr/sbin:/sbin
with_members={{with_members}}
folder=/etc/belt-firewall
fact() { printf '\nbelt: %s %s\n' "$1" "$2"; }
if [ -e "$folder/apply.sh" ]; then
  fact installed yes
  ! sh "$folder/apply.sh" check || fact digest "$(cat "$folder/ports" "$folder/members" "$folder/apply.sh" | sha256sum | cut -c 1-64)"
  [ -z "$with_members" ] || fact members "$(tr '\n' ' ' <"$folder/members")"
fi
fact interfaces "$(ip -4 -o address show scope global | sed -n 's/^[0-9]*: \([^ ]*\) .*inet \([0-9.]*\).*/\1=\2/p' | tr '\n' ' ')"
fact end yes
