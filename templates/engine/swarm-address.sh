# Functions that restart a swarm with this engine as its only manager. They read $address, $swarm and $readdress.
fail() { echo "$1" >&2; exit 1; }
# The new leader updates the cluster and node objects itself, so a change of ours can be rejected as out of sequence.
conflicts() { case $1 in *'out of sequence'*) ;; *) fail "$1" ;; esac; }
update() {
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    error=$(docker "$@" 2>&1 >/dev/null) && return
    conflicts "$error"
    sleep 0.2
  done
  fail "$error"
}
# force_new_cluster FLAG...
force_new_cluster() {
  # The swarm is running by the time that init updates its settings, and they need no change.
  error=$(docker swarm init --force-new-cluster --advertise-addr "$address" "$@" 2>&1 >/dev/null) || conflicts "$error"
}
# store_address: a forced new cluster keeps the manager's former address in its Raft state.
store_address() {
  error=$(/opt/belt/node --input-type=module -e "$readdress" "$swarm" "$address" 2>&1) || fail "failed to change the manager's address: $error"
  # A manager skips its own new address when it replays the log, so only a snapshot keeps the address across a restart.
  interval=$(docker info --format '{{.Swarm.Cluster.Spec.Raft.SnapshotInterval}}')
  # An interrupted run has left the interval at 1.
  [ "$interval" != 1 ] || interval=10000
  snapshots() { find "$swarm/raft" -name '*.snap'; }
  before=$(snapshots)
  for _ in $(seq 60); do
    update swarm update --snapshot-interval 1
    [ "$(snapshots)" = "$before" ] || break
    sleep 0.5
  done
  [ "$(snapshots)" != "$before" ] || fail 'Docker wrote no Raft snapshot'
  update swarm update --snapshot-interval "$interval"
}
