# For a node that has left the swarm. If unreadable Swarm state keeps the engine from starting, starts it without.
command -v dockerd >/dev/null 2>&1 || exit 0
if systemctl is-active --quiet docker; then exit 0; fi
# Otherwise systemd may restart a crashing engine during the move.
systemctl stop docker.socket docker 2>/dev/null
root=$(sed -n 's/.*"data-root" *: *"\([^"]*\)".*/\1/p' /etc/docker/daemon.json 2>/dev/null)
swarm=${root:-/var/lib/docker}/swarm
# Moves the state to the agent's copies, which the agent prunes. It stays in place if that disk has no room.
keep_damaged() {
  [ -d "$swarm.damaged" ] || return 0
  mkdir -p /var/lib/belt/backup && copy=$(mktemp -d /var/lib/belt/backup/docker-swarm-damaged-XXXXXX.partial) || return 0
  if cp -a "$swarm.damaged/." "$copy/" && touch "$copy" && mv -T "$copy" "${copy%.partial}"; then rm -rf "$swarm.damaged"; fi
  rm -rf "$copy"
}
if [ -d "$swarm" ]; then
  keep_damaged
  rm -rf "$swarm.damaged"
  mv "$swarm" "$swarm.damaged"
fi
systemctl reset-failed docker.service docker.socket 2>/dev/null
systemctl start docker
started=$?
keep_damaged
exit "$started"
