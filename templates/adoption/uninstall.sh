# shellcheck shell=sh disable=SC1083
# Removes belt's programs, keys and state. Docker keeps its swarm, and the host keeps its name, daemon.json, proxy
# and the rules in /etc/belt-firewall.
set -eu
trap '' HUP PIPE
if [ -x /opt/belt/controller/control ]; then
  /opt/belt/controller/control stop
  /opt/belt/controller/control remove
fi
for unit in belt-agent.service belt-mesh.service; do
  [ ! -e "/etc/systemd/system/$unit" ] || systemctl disable -q --now "$unit"
  rm -rf "/etc/systemd/system/$unit" "/etc/systemd/system/$unit.d"
done
ip link delete dev belt0 2>/dev/null || :
nft delete table inet belt 2>/dev/null || :
# The routes of the proxy for domains are in memory. Without the agent, systemd must restore them after a reboot.
if [ -e /run/belt-proxy/routes.yml ]; then
  install -d -m 700 /var/lib/belt-proxy
  install -m 600 /run/belt-proxy/routes.yml /var/lib/belt-proxy/routes.yml
  mkdir -p /etc/tmpfiles.d
  echo 'C /run/belt-proxy - - - - /var/lib/belt-proxy' >/etc/tmpfiles.d/belt-proxy.conf
fi
keep_limits={{keep_limits}}
[ -n "$keep_limits" ] || rm -f /etc/sysctl.d/60-belt.conf
rm -rf /var/lib/belt /var/cache/belt /var/cache/belt-restic /opt/belt /etc/belt /etc/docker/daemon.json.belt
systemctl daemon-reload
