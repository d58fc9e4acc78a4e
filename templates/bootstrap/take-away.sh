# Uninstalls belt's agent, keys, mesh interface, firewall rules and kernel settings. Workloads keep running, and packages stay.
config={{config}}
cluster={{cluster}}
belt=/var/lib/belt
reloads={{reloads}}
fail() { echo "$1" >&2; exit 1; }
owner=$(sed -n 's/^ "clusterId": "\(.*\)",$/\1/p' /etc/belt/agent.json 2>/dev/null)
if [ -n "$owner" ] && [ "$owner" != "$cluster" ]; then
  echo 'the agent belongs to another cluster, so it stays installed' >&2
  exit 1
fi
systemctl disable -q --now belt-agent.service 2>/dev/null
# Leave Docker's swarm if the agent could not do so.
swarm_state() { docker info --format '{{.Swarm.LocalNodeState}}' 2>/dev/null; }
if [ -e "$belt/node.json" ] && [ "$(swarm_state)" != inactive ] && ! error=$(docker swarm leave --force 2>&1); then
  # A broken engine must not prevent the removal of its host.
  [ "$(swarm_state)" != active ] || fail "Docker is still in the swarm: $error"
fi
[ ! -x /opt/belt/mesh ] || /opt/belt/mesh clear 2>/dev/null
systemctl disable -q --now belt-mesh.service 2>/dev/null
ip link delete dev belt0 2>/dev/null
nft delete table inet belt 2>/dev/null
[ ! -e /etc/belt-firewall/apply.sh ] || sh /etc/belt-firewall/apply.sh remove
case $config in
  remove) rm -f /etc/docker/daemon.json ;;
  write) cat >/etc/docker/daemon.json.new && mv -f /etc/docker/daemon.json.new /etc/docker/daemon.json ;;
esac || fail 'failed to restore /etc/docker/daemon.json'
# Restore the host name if belt changed it.
if [ -s "$belt/hostname.before" ]; then
  read -r name <"$belt/hostname.before"
  printf '%s\n' "$name" >/etc/hostname
  hostname "$name" 2>/dev/null
fi
sed -i '/^# belt: machine_proxy$/,+3d' /etc/environment 2>/dev/null
rm -rf /opt/belt /etc/belt "$belt" /var/cache/belt /etc/systemd/system/belt-agent.service /etc/systemd/system/belt-mesh.service \
  /etc/systemd/system/belt-mesh.service.d /etc/systemd/system/docker.service.d/belt-proxy.conf /etc/sysctl.d/60-belt.conf \
  /etc/apt/apt.conf.d/52belt-engine /var/cache/belt-restic /etc/docker/daemon.json.belt
rmdir /etc/systemd/system/docker.service.d 2>/dev/null
systemctl daemon-reload 2>/dev/null
[ -z "$reloads" ] || systemctl reload docker.service 2>/dev/null
sysctl -q --system >/dev/null 2>&1
[ ! -e "$belt/pki" ] || fail "failed to remove the keys in $belt/pki"
