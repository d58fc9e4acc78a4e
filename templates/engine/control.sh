# Starts or restarts Docker.
verb={{verb}}
# Set if the engine has failed to load its Swarm state. Its database of tasks is a cache, which a power cut can damage.
drops_cache={{drops_cache}}
unit=docker.service
systemctl cat "$unit" >/dev/null 2>&1 || unit=snap.docker.dockerd.service
root=$(sed -n 's/.*"data-root" *: *"\([^"]*\)".*/\1/p' /etc/docker/daemon.json 2>/dev/null)
swarm=${root:-/var/lib/docker}/swarm
# A backup locks the directory while it has stopped or paused the daemon.
if [ -d "$swarm" ] && ! flock -w 5 "$swarm" true; then
  echo 'a backup is copying its state' >&2
  exit 1
fi
[ -z "$drops_cache" ] || rm -f "$swarm/worker/tasks.db"
# After repeated crashes, systemd refuses to start the unit for a minute.
systemctl reset-failed "$unit" docker.socket 2>/dev/null
systemctl "$verb" "$unit"
