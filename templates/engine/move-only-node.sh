# Restarts the swarm of a single node at another address. Its services, networks, configs and secrets stay.
address={{address}}
listen={{listen}}
data_path={{data_path}}
readdress={{readdress}}
root=$(timeout 30 docker info --format '{{.DockerRootDir}}' 2>/dev/null | grep '^/') || fail 'Docker is not responding'
swarm=$root/swarm
[ "$(docker node ls -q | wc -l)" = 1 ] || fail "Docker's swarm does not have exactly one node"
force_new_cluster --listen-addr "$listen" --data-path-addr "$data_path"
store_address
