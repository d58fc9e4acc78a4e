# Functions for the repairs that change Docker's swarm directory. Sets $swarm.
fail() { echo "$1" >&2; exit 1; }
swarm_info() { timeout 30 docker info --format "$1" 2>/dev/null; }
root=$(swarm_info '{{.DockerRootDir}}' | grep '^/') ||
  root=$(sed -n 's/.*"data-root" *: *"\([^"]*\)".*/\1/p' /etc/docker/daemon.json 2>/dev/null)
swarm=${root:-/var/lib/docker}/swarm
# keep_copy LABEL: adds a directory with a Raft log to the agent's copies, which the agent prunes.
keep_copy() {
  [ -d "$swarm/raft/wal-v3-encrypted" ] || return 0
  mkdir -p /var/lib/belt/backup && copy=$(mktemp -d "/var/lib/belt/backup/docker-swarm-$1-XXXXXX.partial") ||
    fail 'failed to keep a copy of the Swarm state'
  cp -a --sparse=always "$swarm/." "$copy/" && touch "$copy" && mv -T "$copy" "${copy%.partial}" && return
  rm -rf "$copy"
  fail 'failed to keep a copy of the Swarm state'
}
stop_docker() { systemctl stop docker.socket docker 2>/dev/null; }
start_docker() {
  systemctl reset-failed docker.service docker.socket 2>/dev/null
  systemctl start docker || fail 'Docker failed to start'
}
