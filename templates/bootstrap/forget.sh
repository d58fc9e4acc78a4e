begin identity
# Stop the agent first, or it would recreate its files.
if systemd; then systemctl stop belt-agent 2>/dev/null || :; else stop_agent; fi
[ -n "$R" ] || [ ! -x /opt/belt/mesh ] || /opt/belt/mesh clear || :
for name in pki mesh raft raft.old node.json join.json endpoints.json pending-certificates.jsonl agent.pid; do rm -rf "$R/var/lib/belt/$name"; done
# Two engines with the same Swarm node identity evict each other.
data={{data_root}}
# With user namespaces, the data is one directory deeper.
for remapped in "$data"/[0-9]*.[0-9]*; do if [ -d "$remapped/swarm" ]; then data=$remapped; fi; done
if [ -z "$R" ] && [ -e "$data/swarm/docker-state.json" ]; then
  running=
  for unit in docker.service snap.docker.dockerd.service; do if systemctl -q is-active "$unit"; then running=$unit; fi; done
  [ -z "$running" ] || systemctl stop docker.socket "$running" 2>/dev/null || systemctl stop "$running"
  rm -rf "$data/swarm" "$data/engine-id"
  [ -z "$running" ] || systemctl reset-failed "$running" 2>/dev/null || :
  [ -z "$running" ] || systemctl start "$running"
fi
finish
