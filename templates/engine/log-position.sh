# Prints "belt: log running|stopped|locked TERM INDEX" for this engine's Raft log. Both numbers are 0 without a log.
program={{program}}
# Without a quorum, docker info takes 20 s, so the usual places come first.
root=$(sed -n 's/.*"data-root" *: *"\([^"]*\)".*/\1/p' /etc/docker/daemon.json 2>/dev/null)
root=${root:-/var/lib/docker}
state=stopped
if systemctl is-active --quiet docker; then
  state=running
  [ -d "$root/swarm" ] || root=$(timeout 30 docker info --format '{{.DockerRootDir}}') || exit 1
fi
if grep -qs ENCRYPTED "$root/swarm/certificates/swarm-node.key"; then state=locked; fi

position='0 0'
if [ -d "$root/swarm/raft/wal-v3-encrypted" ]; then
  position=$(/opt/belt/node --input-type=module -e "$program" "$root/swarm") || exit 1
fi
echo "belt: log $state $position"
