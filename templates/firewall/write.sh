# shellcheck shell=sh disable=SC1083,SC2086
# Installs belt's rules on a server, or replaces their members.
set -eu
ports={{ports}}
members={{members}}
program={{program}}
unit={{unit}}
folder=/etc/belt-firewall
# A simulated machine shares the firewall of the operator's computer.
[ -z "${BELT_ROOT-}" ] && [ -d /run/systemd/system ] || exit 0
replace() { cat >"$1.$$" && chmod 644 "$1.$$" && mv -f "$1.$$" "$1"; }
mkdir -p "$folder"
printf '%s\n' $ports | replace "$folder/ports"
printf '%s\n' $members | replace "$folder/members"
printf %s "$program" | replace "$folder/apply.sh"
sh "$folder/apply.sh"
file=/etc/systemd/system/belt-firewall.service
if [ "$(cat "$file" 2>/dev/null)" != "$(printf %s "$unit")" ] || ! systemctl is-enabled -q belt-firewall.service; then
  printf %s "$unit" | replace "$file"
  systemctl enable -q belt-firewall.service
fi
# A reload starts no other service. The command of a drop-in runs after the service's own.
for service in nftables iptables; do
  file=/etc/systemd/system/$service.service.d/zz-belt-firewall.conf
  [ ! -e "$file" ] || continue
  # Debian's iptables.service cannot reload, and a drop-in would make it seem to.
  [ "$service" = nftables ] || systemctl cat "$service.service" 2>/dev/null | grep -q '^ExecReload=.' || continue
  mkdir -p "${file%/*}"
  printf '%s\n' '[Service]' "ExecReload=-/bin/sh $folder/apply.sh" | replace "$file"
  systemctl daemon-reload
done
