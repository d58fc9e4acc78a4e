# shellcheck shell=sh disable=SC1083
# Reports a host's place in a swarm, one "belt: NAME VALUE" line for each fact. Changes nothing.
PATH=$PATH:/usr/local/bin:/usr/sbin:/sbin:/snap/bin
lists={{lists}}
managers={{managers}}
probes={{probes}}
rules={{rules}}
fact() { printf '\nbelt: %s %s\n' "$1" "$2"; }
fact hostname "$(uname -n)"
fact instance "$(instance)"
r=${BELT_ROOT-}
[ ! -r "$r/etc/belt/agent.json" ] || fact cluster "$(sed -n 's/^ "clusterId": "\(.*\)",$/\1/p' "$r/etc/belt/agent.json")"
[ ! -r "$r/etc/belt/agent.json" ] || fact cluster-name "$(sed -n 's/^ "clusterName": "\(.*\)",$/\1/p' "$r/etc/belt/agent.json")"
[ -z "$(ls -A "$r/var/lib/belt/raft" 2>/dev/null)" ] || fact raft yes
[ ! -r "$r/var/lib/belt/pki/ca.crt" ] || fact authority "$(tr '\n' '\t' <"$r/var/lib/belt/pki/ca.crt")"
[ ! -e "$r/var/lib/belt/agent.pid" ] || fact agent running
[ ! -s /var/lib/belt/mesh/address ] || fact mesh yes
# A machine of the local driver has no engine of its own.
if [ -z "$r" ] && command -v docker >/dev/null 2>&1; then
  info=$(timeout 20 docker info --format {{json}} 2>/dev/null) || info=unavailable
  fact info "$info"
fi
if [ -e "$r/var/lib/belt/node.json" ]; then
  fact node yes
  root=$(printf %s "${info-}" | sed -n 's/.*"DockerRootDir":"\([^"]*\)".*/\1/p')
  # Both times are 0 on a file system that does not record them.
  if born=$(stat -c %W "${root:-/var/lib/docker}/swarm/raft" 2>/dev/null) && [ "$born" -le "$(stat -c %W /var/lib/belt)" ]; then
    fact predates yes
  fi
fi
for kind in $lists; do
  ids=$(timeout 20 docker "$kind" ls -q 2>/dev/null) || break
  list=$(printf %s "$ids" | xargs -r timeout 60 docker "$kind" inspect --format {{json}}) || break
  fact "$kind-list" "[$(printf %s "$list" | tr '\n' ,)]"
done
# Looking up a route sends no packet.
source_to() { ip -4 route get "$1" 2>/dev/null | sed -n 's/.* src \([0-9.]*\).*/\1/p'; }
[ -z "$managers" ] || fact source "$(source_to "${managers%% *}")"
fact outbound "$(source_to 198.51.100.1)"
fact addresses "$(ip -o address show scope global 2>/dev/null | sed -n 's/.* inet6\{0,1\} \([0-9a-f.:]*\).*/\1/p' | tr '\n' ' ')"
# include firewall/detect.sh
if [ -z "$r" ]; then
  fact firewall "$(describe_firewalls ports | tr '\n' '\t')"
  [ -z "$(host_firewalls)" ] || sh /etc/belt-ports/ports.sh check >/dev/null 2>&1 || fact unopened yes
  fact routes "$(routed_networks)"
fi
if [ -z "$r" ] && { sh /etc/belt-firewall/apply.sh check || nft list table inet belt | grep -q 'dport.* drop'; } 2>/dev/null; then
  fact restricted yes
fi
if [ -n "$rules" ]; then
  fact iptables "$(iptables -w 5 -S 2>/dev/null | tr '\n' '\t')"
  fact ip6tables "$(ip6tables -w 5 -S 2>/dev/null | tr '\n' '\t')"
  ! names_agent_port || fact agent-port named
  fact zone "$(timeout 20 firewall-cmd --list-all 2>/dev/null | tr '\n' '\t')"
fi
# A refused connection means that the port is open, and nothing listens yet.
if command -v bash >/dev/null 2>&1; then
  for probe in $probes; do
    {
      # shellcheck disable=SC2016
      why=$(LC_ALL=C timeout 4 bash -c ': >"/dev/tcp/$0/$1"' "${probe%:*}" "${probe##*:}" 2>&1) ||
        case $why in *refused*) ;; *) fact closed "$probe" ;; esac
    } &
  done
  wait
fi
fact end yes
