#!/bin/sh
# Opens the ports in ./rules in this machine's own firewall. Every rule is marked `belt`, and no other rule is changed.
#   ports.sh          opens the ports. belt-ports.service runs it at boot
#   ports.sh check    exits with 0 if they are open, and otherwise names the firewall
#   ports.sh save     keeps Docker's rules, before a firewall's service flushes all rules
#   ports.sh restore  loads Docker's rules if they are gone, and opens the ports
# A line of ./rules is `PROTOCOL PORTS SOURCE`, or `interface NAME`. PORTS and SOURCE can be `any`.
set -eu
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
export LC_ALL=C
rules=/etc/belt-ports/rules
saved=/run/belt-ports.docker
# include firewall/detect.sh

# each_rule FUNCTION: calls it with the words of each line.
each_rule() { while read -r protocol ports source; do "$1" "$protocol" "$ports" "$source"; done <"$rules"; }

# The rule as `ufw show added` prints it.
ufw_rule() {
  case $1:$3 in
    interface:*) echo "allow in on $2" ;;
    esp:*) echo "allow from $3 proto esp" ;;
    *:any) echo "allow $2/$1" ;;
    *) echo "allow from $3 to any port $2 proto $1" ;;
  esac
}
ufw_outgoing_rule() {
  case $1:$3 in
    interface:*) echo "allow out on $2" ;;
    esp:*) echo "allow out to $3 proto esp" ;;
    *:any) echo "allow out $2/$1" ;;
    *) echo "allow out to $3 port $2 proto $1" ;;
  esac
}
ufw_wanted() {
  each_rule ufw_rule
  grep -qs '^DEFAULT_OUTPUT_POLICY="ACCEPT"' /etc/default/ufw || each_rule ufw_outgoing_rule
}
# Prints the arguments of the ufw commands that are due. Adding a rule that the owner has too would change its comment.
ufw_changes() {
  added=$(ufw show added)
  wanted=$(ufw_wanted)
  printf '%s\n' "$added" | sed -n "s/^ufw \(.*\) comment 'belt'\$/\1/p" | grep -vxF "$wanted" | sed 's/^/delete /'
  present=$(printf '%s\n' "$added" | sed -n "s/ comment '.*//; s/^ufw //p")
  printf '%s\n' "$wanted" | grep -vxF "${present:-none}" | sed 's/.*/prepend & comment belt/'
}
ufw_is_open() { [ -z "$(ufw_changes)" ]; }
ufw_open() { ufw_changes | xargs -r -L 1 ufw >/dev/null; }

firewalld_rule() {
  from=
  [ "$3" = any ] || from="<source address=\"$3\"/>"
  case $1 in
    interface) ;;
    esp) echo "  <rule family=\"ipv4\">$from<protocol value=\"esp\"/><accept/></rule>" ;;
    *) for port in $(echo "$2" | tr , ' '); do echo "  <rule family=\"ipv4\">$from<port port=\"$port\" protocol=\"$1\"/><accept/></rule>"; done ;;
  esac
}
# A policy applies before every zone, so it does not matter which zones the owner uses.
firewalld_policy() {
  echo '<policy priority="-100" target="CONTINUE"><short>belt</short><ingress-zone name="ANY"/><egress-zone name="HOST"/>'
  each_rule firewalld_rule
  echo '</policy>'
}
# An interface that the owner has put into a zone stays there.
firewalld_zone() {
  echo '<zone target="ACCEPT"><short>belt</short>'
  sed -n 's/^interface //p' "$rules" | while read -r name; do
    grep -qs --exclude=belt-mesh.xml "<interface name=\"$name\"" /etc/firewalld/zones/*.xml || echo "  <interface name=\"$name\"/>"
  done
  echo '</zone>'
}
firewalld_is_open() {
  [ "$(firewalld_policy; firewalld_zone)" = "$(cat /etc/firewalld/policies/belt.xml /etc/firewalld/zones/belt-mesh.xml 2>&1)" ] &&
    firewall-cmd --get-active-policies | grep -qx belt
}
firewalld_open() {
  mkdir -p /etc/firewalld/policies /etc/firewalld/zones
  firewalld_policy >/etc/firewalld/policies/belt.xml
  firewalld_zone >/etc/firewalld/zones/belt-mesh.xml
  firewall-cmd -q --reload
}

# The rule as `iptables -S` prints it.
iptables_rule() {
  if [ "$chain" = INPUT ]; then peer=-s device=-i; else peer=-d device=-o; fi
  from="$peer $3 "
  [ "$3" != any ] || from=
  case $1 in
    interface) echo "-A BELT-$chain $device $2 -j ACCEPT" ;;
    esp) echo "-A BELT-$chain $from-p esp -j ACCEPT" ;;
    *) echo "-A BELT-$chain $from-p $1 -m multiport --dports $2 -j ACCEPT" ;;
  esac
}
iptables_is_hooked() { iptables -w 10 -C "$chain" -j "BELT-$chain" 2>/dev/null; }
iptables_is_open() {
  chain=$1
  iptables_is_hooked && [ "$(iptables -w 10 -S "BELT-$chain" | grep '^-A')" = "$(each_rule iptables_rule)" ]
}
iptables_open() {
  chain=$1
  { printf '%s\n' '*filter' ":BELT-$chain - [0:0]" && each_rule iptables_rule && echo COMMIT; } | iptables-restore -w 10 --noflush
  # Docker's first rules drop unencrypted packets of encrypted networks, so they stay first.
  position=$(iptables -w 10 -S "$chain" | awk '/^-A/ { if (!/-m (u32|bpf|policy) /) exit; count++ } END { print count + 1 }')
  iptables_is_hooked || iptables -w 10 -I "$chain" "$position" -j "BELT-$chain"
}

nftables_rule() {
  if [ "$hook" = input ]; then peer=saddr device=iifname; else peer=daddr device=oifname; fi
  from="ip $peer $3 "
  [ "$3" != any ] || from=
  case $1 in
    interface) echo "$device \"$2\"" ;;
    esp) echo "${from}meta l4proto esp" ;;
    *) echo "$from$1 dport { $2 }" ;;
  esac
}
# Docker's own rules still decide what is forwarded to and from its bridges.
nftables_matches() {
  if [ "$hook" != forward ]; then each_rule nftables_rule; fi
  for bridge in docker0 docker_gwbridge 'br-*'; do
    case $hook in
      forward) printf '%s\n' "iifname \"$bridge\"" "oifname \"$bridge\" ct state established,related" "oifname \"$bridge\" ct status dnat" ;;
      output) echo "oifname \"$bridge\"" ;;
    esac
  done
}
# nft prints a rule in other words than it was given, so the comment has a checksum of the rules.
nftables_mark() { echo "comment \"belt $(nftables_matches | cksum | cut -d ' ' -f 1)\""; }
# nftables_is_open HOOK FAMILY TABLE CHAIN
nftables_is_open() {
  hook=$1
  [ "$(nft list chain "$2" "$3" "$4" | grep -cF "$(nftables_mark)")" = "$(nftables_matches | wc -l)" ]
}
# A packet must pass every table, so a table of belt's own could open nothing.
nftables_open() {
  hook=$1 verb=insert mark=$(nftables_mark)
  # The owner's rules for forwarded traffic, such as a list of banned addresses, stay first if they can.
  if [ "$hook" = forward ] && [ "$5" = policy ]; then verb=add; fi
  {
    nft -a list chain "$2" "$3" "$4" | sed -n 's/.* comment "belt [0-9]*" # handle //p' | while read -r handle; do echo "delete rule $2 $3 $4 handle $handle"; done
    nftables_matches | while read -r match; do echo "$verb rule $2 $3 $4 $match accept $mark"; done
  } | nft -f -
}

open_all() {
  host_firewalls | while read -r kind place; do
    # shellcheck disable=SC2086
    "${kind}_is_open" $place </dev/null || "${kind}_open" $place </dev/null
  done
}
check_all() {
  host_firewalls | while read -r kind place; do
    # shellcheck disable=SC2086
    "${kind}_is_open" $place </dev/null || { echo "$kind lacks belt's rules${place:+ ($place)}" >&2; exit 1; }
  done
}

# Docker only creates its rules when it starts. The matches u32, bpf and policy belong to its encrypted networks.
engine_rules() {
  iptables-save -t "$1" 2>/dev/null | grep -E '^:DOCKER|^-A .*(DOCKER|docker0|docker_gwbridge| br-[0-9a-f]{12}|-m (u32|bpf|policy) )' || :
}
save_engine_rules() {
  for table in filter nat mangle raw; do engine_rules "$table" >"$saved.$table"; done
}
# A service may flush only some tables. Docker's rules return to the top of the shared chains, in their order.
restore_engine_rules() {
  for table in filter nat mangle raw; do
    if [ -s "$saved.$table" ] && ! engine_rules "$table" | grep -q '^-A'; then
      {
        echo "*$table"
        awk '$1 == "-A" && $2 !~ /^DOCKER/ { sub(/^-A [^ ]*/, "-I " $2 " " ++count[$2]) } { print }' "$saved.$table"
        echo COMMIT
      } | iptables-restore -w 10 --noflush || echo "Failed to restore Docker's rules in the table $table" >&2
    fi
    rm -f "$saved.$table"
  done
}

# The service and a firewall's hook can run at the same time.
[ "${1-}" = check ] || { exec 9>/run/belt-ports.lock && flock -w 60 9; }
case ${1-} in
  '') open_all && check_all ;;
  check) check_all ;;
  save) save_engine_rules ;;
  restore)
    open_all || :
    restore_engine_rules
    ;;
  *)
    echo 'Usage: ports.sh [check | save | restore]' >&2
    exit 2
    ;;
esac
