#!/bin/sh
# Closes the ports in ./ports to every address that is not in ./members. belt-firewall.service runs it before Docker.
#   apply.sh         loads the rules
#   apply.sh check   exits with 0 if they are loaded
#   apply.sh remove  unloads them, and deletes the service and this directory
# The rules are in the mangle table, which ufw and Docker's published ports do not use. They never accept a packet, so the
# host's own firewall still applies.
set -eu
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
folder=/etc/belt-firewall

# $1 is the pattern of the addresses of one family.
rules() {
  printf '%s\n' '*mangle' ':BELT-SWARM - [0:0]' ':BELT-MEMBERS - [0:0]'
  sed -n 's|^\([0-9]*\)/\([a-z]*\)$|-A BELT-SWARM -p \2 --dport \1 -j BELT-MEMBERS|p' "$folder/ports"
  printf '%s\n' '-A BELT-MEMBERS -i lo -j RETURN' '-A BELT-MEMBERS -i belt0 -j RETURN'
  sed -n "s|^[[:space:]]*\($1\)[[:space:]]*\(#.*\)\{0,1\}\$|-A BELT-MEMBERS -s \1 -j RETURN|p" "$folder/members"
  printf '%s\n' '-A BELT-MEMBERS -j DROP' COMMIT
}

is_hooked() { "$1" -w 10 -t mangle -C INPUT -j BELT-SWARM 2>/dev/null; }

load() {
  rules "$2" | "$1-restore" -w 10 --noflush && { is_hooked "$1" || "$1" -w 10 -t mangle -I INPUT -j BELT-SWARM; }
}

unload() {
  while "$1" -w 10 -t mangle -D INPUT -j BELT-SWARM 2>/dev/null; do :; done
  for chain in BELT-SWARM BELT-MEMBERS; do
    "$1" -w 10 -t mangle -F "$chain" 2>/dev/null || continue
    "$1" -w 10 -t mangle -X "$chain"
  done
}

case ${1-} in
  '')
    load iptables '[0-9][0-9./]*'
    # A kernel without IPv6 has no such table.
    load ip6tables '[0-9A-Fa-f]*:[0-9A-Fa-f:./]*' || [ -z "$(ip -6 address show scope global 2>/dev/null)" ]
    ;;
  check) is_hooked iptables && iptables -w 10 -t mangle -C BELT-MEMBERS -j DROP 2>/dev/null ;;
  remove)
    systemctl disable -q belt-firewall.service 2>/dev/null || :
    unload iptables
    unload ip6tables
    rm -rf "$folder" /etc/systemd/system/belt-firewall.service /etc/systemd/system/*.service.d/zz-belt-firewall.conf
    systemctl daemon-reload
    ;;
  *)
    echo 'Usage: apply.sh [check | remove]' >&2
    exit 2
    ;;
esac
