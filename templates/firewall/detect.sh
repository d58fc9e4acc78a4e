# shellcheck shell=sh
# Finds the host's own firewalls. Changes nothing.

# host_firewalls [ports]: prints a line for each firewall, or chain, that denies traffic by default. With `ports`, a chain of
# nftables also counts if it denies single ports.
#   ufw
#   firewalld
#   iptables CHAIN
#   nftables HOOK FAMILY TABLE CHAIN LAST    LAST is `policy` if only the chain's policy denies, and otherwise `rule`
host_firewalls() {
  if grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf; then echo ufw
  elif [ -d /run/firewalld ] && systemctl is-active -q firewalld 2>/dev/null; then echo firewalld
  else denying_iptables; fi
  denying_nftables "$@"
}

# A rule that names an address or a port, as those of fail2ban do, is no default.
denying_iptables() {
  iptables -w 5 -S 2>/dev/null | awk '
    $1 == "-P" && $3 == "DROP" { denies[$2] = 1 }
    $1 == "-A" && / -j (DROP|REJECT)/ && !/ -s | -d |--dport|--match-set|--tcp-flags|INVALID| -p icmp| -f / { denies[$2] = 1 }
    $1 == "-A" && $(NF - 1) == "-j" && !/--dport/ { jumps[$2, $NF] = 1 }
    END {
      for (pair in jumps) { split(pair, chain, SUBSEP); if (chain[2] in denies) reaches[chain[1]] = 1 }
      if ("INPUT" in denies || "INPUT" in reaches) print "iptables INPUT"
      if ("OUTPUT" in denies || "OUTPUT" in reaches) print "iptables OUTPUT"
    }'
}

# The tables of firewalld and belt are left out, and so are the chains that iptables keeps in nftables.
denying_nftables() {
  command -v nft >/dev/null 2>&1 || return 0
  has_iptables=$(iptables -V 2>/dev/null | grep nf_tables && iptables -w 5 -S INPUT >/dev/null 2>&1 && echo yes) || has_iptables=
  nft -s -t list ruleset 2>/dev/null | awk -v has_iptables="${has_iptables:+yes}" -v with_ports="${1-}" '
    $1 == "table" { table = $2 " " $3; is_read = ($2 == "inet" || $2 == "ip") && $3 !~ /^(firewalld|belt|belt_probe_.*)$/ }
    !is_read { next }
    $1 == "chain" { chain = table " " $2; is_foreign = has_iptables && table == "ip filter" && $2 ~ /^(INPUT|FORWARD|OUTPUT)$/; next }
    $1 == "type" && $2 == "filter" && $4 ~ /^(input|forward|output)$/ && !is_foreign {
      order[++count] = chain; hook[chain] = $4; policy[chain] = /policy drop/; next
    }
    { sub(/ comment ".*/, ""); gsub(/"[^"]*"/, "") }
    /(^|[ \t])(drop|reject)( with .*)?$/ && !/addr|port|invalid|flags|frag|mark|icmp type|icmpv6 type|protocol icmp|l4proto (ipv6-)?icmp|rate over|@/ { denies[chain] = 1 }
    with_ports && /dport/ && /(^|[ \t])(drop|reject)( with .*)?$/ && !/saddr/ { denies[chain] = 1 }
    /(jump|goto) / && !/port/ {
      for (at = 1; at < NF; at++) if ($at == "jump" || $at == "goto") { target = $(at + 1); sub(/,$/, "", target); jumps[chain, table " " target] = 1 }
    }
    END {
      for (pair in jumps) { split(pair, ends, SUBSEP); if (ends[2] in denies) reaches[ends[1]] = 1 }
      for (at = 1; at <= count; at++) {
        chain = order[at]
        if (chain in denies || chain in reaches) print "nftables", hook[chain], chain, "rule"
        else if (policy[chain]) print "nftables", hook[chain], chain, "policy"
      }
    }'
}

# Prints the file from which nftables.service loads its rules, if that service is in use.
nftables_file() {
  systemctl is-enabled -q nftables 2>/dev/null || systemctl is-active -q nftables 2>/dev/null || return 0
  for rules_file in /etc/sysconfig/nftables.conf /etc/nftables.conf; do
    if [ -f "$rules_file" ]; then echo "$rules_file" && return; fi
  done
}

# The lines of `host_firewalls`. For nftables, `saved FILE` follows if that file has the tables.
describe_firewalls() {
  described=$(host_firewalls "$@")
  [ -n "$described" ] || return 0
  printf '%s\n' "$described"
  case $described in *nftables*) saved_in=$(nftables_file) ;; *) return 0 ;; esac
  [ -n "$saved_in" ] || return 0
  printf '%s\n' "$described" | while read -r kind _ _ table _; do
    [ "$kind" != nftables ] || grep -rqsE "table +([a-z]+ +)?$table\b" "$saved_in" /etc/nftables /etc/nftables.d || exit 1
  done || return 0
  echo "saved $saved_in"
}

# Whether a rule may admit the agent's port by its number.
names_agent_port() { { iptables -w 5 -S; nft -t list ruleset; } 2>/dev/null | grep -w 2378 | grep -qiv 'drop\|reject'; }

routed_networks() { ip -4 route 2>/dev/null | awk '$1 ~ /\// && NR <= 500 { printf "%s ", $1 }'; }

# Whether a flush has removed the rules of the running engine, which only creates them when it starts.
lacks_engine_rules() {
  [ -e /sys/class/net/docker0 ] && command -v iptables >/dev/null 2>&1 &&
    ! { iptables -w 5 -t nat -S DOCKER && iptables -w 5 -S DOCKER; } >/dev/null 2>&1 &&
    ! grep -qsE '"iptables" *: *false|"firewall-backend" *: *"nftables"' /etc/docker/daemon.json &&
    systemctl is-active -q docker.service 2>/dev/null
}
