# Restarts the swarm of an only manager from its own state, at these addresses. Follows keep-swarm.sh and swarm-address.sh.
address={{address}}
listen={{listen}}
data_path={{data_path}}
readdress={{readdress}}
[ -d "$swarm/raft/wal-v3-encrypted" ] || fail 'Docker has no Swarm manager state'
# Docker erases an encrypted directory if it is forced to load it.
if grep -qs ENCRYPTED "$swarm/certificates/swarm-node.key"; then fail 'autolock is enabled'; fi
keep_copy reinit
# Docker only forces a new cluster on a running manager, or on an engine that has not tried to load the directory.
case $(swarm_info '{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}') in
  'inactive false' | *' true') ;;
  *)
    stop_docker
    rm -f "$swarm/docker-state.json"
    start_docker
    ;;
esac
force_new_cluster --listen-addr "$listen" --data-path-addr "$data_path"
store_address
