# Restarts Docker if it is a manager without gossip, and then prints "belt: restarted".
# A forced new cluster on a running engine races with the shutdown of the old cluster's networking. If it loses, port
# 7946 stays closed, and the node rejects every task on an overlay network until Docker restarts.
fail() { echo "$1" >&2; exit 1; }
swarm_info() { timeout 30 docker info --format "$1" 2>/dev/null; }
# await_gossip SECONDS. The kernel lists the port as 1F0A, and the state LISTEN as 0A.
await_gossip() {
  for _ in $(seq "$1"); do
    grep -Eqs ':1F0A [0-9A-F]+:0000 0A ' /proc/net/tcp /proc/net/tcp6 && return
    sleep 1
  done
  return 1
}
is_manager=$(swarm_info '{{.Swarm.ControlAvailable}}') || fail 'Docker is not responding'
[ "$is_manager" = true ] || exit 0
await_gossip 5 && exit 0

# Without a leader, Docker reports no cluster ID and no autolock, and would not start its tasks again.
case $(swarm_info '{{.Swarm.Cluster.ID}} {{.Swarm.Cluster.Spec.EncryptionConfig.AutoLockManagers}}') in
  ?*' false') ;;
  ?*' true') fail 'Docker requires a restart, and then docker swarm unlock' ;;
  *) fail 'Docker has no leader. Do not restart it until its quorum is back' ;;
esac
systemctl reset-failed docker.service docker.socket 2>/dev/null
systemctl restart docker || exit 1
await_gossip 120 || fail 'Docker does not listen on port 7946 after a restart'
# A new leader lists nodes as Unknown until they reconnect, and their tasks would be reported as unhealthy.
for _ in $(seq 45); do
  states=$(timeout 30 docker node ls --format '{{.Status}}' 2>/dev/null) || break
  case $states in *Unknown*) sleep 1 ;; *) break ;; esac
done
echo 'belt: restarted'
