# For a node that has left the swarm. If unreadable Swarm state keeps the engine from starting, starts it without.
command -v dockerd >/dev/null 2>&1 || exit 0
if systemctl is-active --quiet docker; then exit 0; fi
# Otherwise systemd may restart a crashing engine during the move.
systemctl stop docker.socket docker 2>/dev/null
root=$(sed -n 's/.*"data-root" *: *"\([^"]*\)".*/\1/p' /etc/docker/daemon.json 2>/dev/null)
swarm=${root:-/var/lib/docker}/swarm
if [ -d "$swarm" ]; then
  rm -rf "$swarm.damaged"
  mv "$swarm" "$swarm.damaged"
fi
systemctl reset-failed docker.service docker.socket 2>/dev/null
systemctl start docker
