# Keeps a copy of the engine's Swarm state, and then erases it. Follows keep-swarm.sh.
# The state and node ID that belt has seen. Empty if the daemon did not answer.
seen={{seen}}
current=$(swarm_info '{{.Swarm.LocalNodeState}}:{{.Swarm.NodeID}}') || current=
# belt counts an engine that has recovered from an error as active, but Docker still reports the error.
case $seen in active:?*) [ "$current" != "error:${seen#active:}" ] || current=$seen ;; esac
# The agent may have been faster.
[ "$current" = "$seen" ] || exit 0
keep_copy left
[ -z "$current" ] || ! timeout 60 docker swarm leave --force >/dev/null 2>&1 || exit 0
stop_docker
rm -rf "$swarm"
start_docker
